package rpc

import "shardkv/internal/transport"

// The kinds of messages. Numbers are the wire format: never reuse one.
const (
	KindReport transport.Kind = 1 + iota
	KindShards
	KindHint
	KindExecute
	_ // was reads without a witness
	KindWalk
	KindTerms
	_ // was a clock alone
	_ // was one piece of one shard
	_ // was a drop of one shard
	KindConfigs
	KindNewest
	KindChange
	KindRegistry
	KindAssent
	KindProgress
	KindPromise
	KindPin
	KindHashes
	KindRemove
	KindVitals
	KindHashSpan
	KindCondemn
	KindLatencies
	KindPoint
	KindReadReplica
	KindChunks // bulk
	KindDrop
	KindRead
	_ // 30 is the probe of package upgrade; 60 and 61 are of package recovery
)

// Nodes of the first release refuse these calls.
const (
	KindSizes       transport.Kind = 40
	KindHasPassword transport.Kind = 41
	KindKeyspace    transport.Kind = 42
	KindRepair      transport.Kind = 65
	KindAbandon     transport.Kind = 66
	KindPointFor    transport.Kind = 86 // 85 is of package traffic
	KindRepairs     transport.Kind = 67
)

// KindRemoveNodes needs cluster version 2.
const KindRemoveNodes transport.Kind = 55

// KindRelay is refused by the first release; the caller then polls each node.
const KindRelay transport.Kind = 140
