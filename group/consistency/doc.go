// Package consistency compares the replicas of a group and finds one that has
// diverged.
//
// The leader's Checker has all replicas hash the same span of shards at the same
// log index. A replica that differs from a majority of the voters at two indexes
// is quarantined, one replica at a time. Each replica keeps its pins, a History
// against which it checks such evidence, and shares a Throttle with its node.
//
// TornKeys finds a fault that all replicas share: a key that disagrees with itself.
//
// The package does not know how rows are hashed or how replicas are reached.
package consistency
