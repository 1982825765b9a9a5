package consensus

// Memory returns the bytes that a log of these bounds may hold for a replica
// with so many followers: its newest entries, and as a leader the proposals that wait
// and what is read for one append to each follower, or as a follower its backlog, the
// append that exceeded that and the next one.
func (b Bounds) Memory(followers int) int64 {
	defaultTo(&b.CacheBytes, DefaultCacheBytes)
	return b.CacheBytes + max(maxInFlightBytes+int64(followers)*maxAppendBytes, maxBacklog+2*maxAppendBytes)
}
