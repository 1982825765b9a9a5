// Command bench measures shardkv beside etcd, NATS JetStream and Redis Cluster
// on one machine, in one run, and prints Markdown tables of the medians over the
// rounds: docs/benchmarks.md says what is measured and how the peers are
// arranged.
//
//	go run ./internal/tooling/bench -h
//	go run ./internal/tooling/bench -short -out short.jsonl   # 8 workloads, about an hour
//
// It needs Linux, git, redis-server and a real disk in -dir. It builds etcd and NATS itself.
// Keep the machine idle. Machines vary by more than most code changes do, so compare two builds
// within one run, with -baseline BINARY. -rtt 1ms adds that round trip between the nodes of
// shardkv and etcd.
//
// It only starts, measures and stops; the load comes from a process of its own
// for each run: this program again (package load) for stores that speak the
// Redis protocol, the module in the folder peers for the others. Every process
// is ended by its pid, every file goes into one temporary folder that is removed
// at the end, the built peers excepted, which are cached.
//
// The product does not import it. It imports harness to start shardkv, and knows
// nothing of the store's packages.
package main
