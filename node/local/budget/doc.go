// Package budget bounds the memory that clients make a node take.
//
// A Budget is divided into pools, one for each stage of a request. A request that holds
// memory of one stage waits only for that of the same or a later one. Within a pool,
// each holder has a Lease, and these rules apply:
//
//   - The first Allowance bytes of a lease are free, so a small command never waits.
//   - Large leases share five eighths of the pool, and wait for more in order of age.
//   - Small leases go ahead of them, up to seven eighths, and in order among themselves. They
//     leave one of these eighths to large leases that wait.
//   - The oldest lease that has to wait overdraws: it grows outside the pool until it is
//     released. So holders that all need more cannot deadlock, and a pool takes at
//     most its limit plus one lease.
//   - A wait takes at most half of the time that its request has left. Under lasting
//     overload, a request that is admitted thus still has time to finish. deadline.WithPatience
//     makes an exception.
//   - Clients that hold memory and have stalled are evicted when others wait for it. The
//     largest one is evicted at once if memory that cannot wait fills the pool.
package budget
