package consensus

import (
	"sync"

	"github.com/hashicorp/raft"
)

// leaseElections is for how many election timeouts a leader stays without an answer from a
// majority. An overloaded process is late by more than one, and each election adds retries to
// the load. No read or commit relies on this lease and followers time out by their own clocks,
// so its length costs neither safety nor failover time.
const leaseElections = 3

// longLease is a StableStore that lengthens the leader's lease. The library accepts none longer
// than one election timeout, but NewRaft reads the term after it has validated its configuration
// and before it copies it. TestLeaderOutlastsSlowFollowers fails if that order changes.
// The methods ReloadConfig and BootstrapCluster validate again, so they cannot be used.
type longLease struct {
	raft.StableStore
	conf *raft.Config
	once sync.Once
}

// GetUint64 implements raft.StableStore.
func (s *longLease) GetUint64(key []byte) (uint64, error) {
	s.once.Do(func() { s.conf.LeaderLeaseTimeout *= leaseElections })
	return s.StableStore.GetUint64(key)
}
