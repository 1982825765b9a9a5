package transport

import (
	"fmt"

	"shardkv/internal/version"
)

// Kind names a message type. The numbers are the wire format, so none is ever changed or reused.
// A node refuses a kind that it does not serve with ErrNotSent.
type Kind uint8

// Package peers serves a kind unless another is named. 5, 8, 9 and 10 are retired.
var (
	KindReport        = declare(1, rule{since: version.V1})
	KindShards        = declare(2, rule{since: version.V1})
	KindHint          = declare(3, rule{since: version.V1, lifetime: unlimited})
	KindExecute       = declare(4, rule{since: version.V1})
	KindWalk          = declare(6, rule{since: version.V1})
	KindTerms         = declare(7, rule{since: version.V1})
	KindConfigs       = declare(11, rule{since: version.V1})
	KindNewest        = declare(12, rule{since: version.V1})
	KindChange        = declare(13, rule{since: version.V1, lifetime: brief})
	KindRegistry      = declare(14, rule{since: version.V1})
	KindAssent        = declare(15, rule{since: version.V1})
	KindProgress      = declare(16, rule{since: version.V1})
	KindPromise       = declare(17, rule{since: version.V1})
	KindPin           = declare(18, rule{since: version.V1})
	KindHashes        = declare(19, rule{since: version.V1})
	KindRemove        = declare(20, rule{since: version.V1, lifetime: brief})
	KindVitals        = declare(21, rule{since: version.V1})
	KindHashSpan      = declare(22, rule{since: version.V1})
	KindCondemn       = declare(23, rule{since: version.V1})
	KindLatencies     = declare(24, rule{since: version.V1})
	KindPoint         = declare(25, rule{since: version.V1})
	KindReadReplica   = declare(26, rule{since: version.V1})
	KindChunks        = declare(27, rule{since: version.V1}) // bulk
	KindDrop          = declare(28, rule{since: version.V1})
	KindRead          = declare(29, rule{since: version.V1})
	KindProbe         = declare(30, rule{since: version.V1, optional: true}) // upgrade
	KindSizes         = declare(40, rule{since: version.V1, optional: true})
	KindHasPassword   = declare(41, rule{since: version.V1, optional: true})
	KindKeyspace      = declare(42, rule{since: version.V1, optional: true})
	KindRemoveNodes   = declare(55, rule{since: version.V2, lifetime: brief})
	KindSurvey        = declare(60, rule{since: version.V2})                  // recovery
	KindRecover       = declare(61, rule{since: version.V2, lifetime: brief}) // recovery
	KindRepair        = declare(65, rule{since: version.V2})
	KindAbandon       = declare(66, rule{since: version.V2, lifetime: brief})
	KindRepairs       = declare(67, rule{since: version.V2})
	KindBackup        = declare(70, rule{since: version.V2})                 // backups
	KindBackupPage    = declare(71, rule{since: version.V2})                 // backups; bulk
	KindTraffic       = declare(85, rule{since: version.V1, optional: true}) // traffic
	KindPointFor      = declare(86, rule{since: version.V2})
	KindQuery         = declare(100, rule{since: version.V2})
	KindScriptFetch   = declare(120, rule{since: version.V2})                      // script
	KindScriptLoad    = declare(121, rule{since: version.V2})                      // script
	KindScriptFlush   = declare(122, rule{since: version.V2})                      // script
	KindScriptFind    = declare(123, rule{since: version.V4})                      // script: KindScriptFetch, and whether SCRIPT LOAD gave it
	KindWaitUpdate    = declare(125, rule{since: version.V2, lifetime: unlimited}) // blocking, to a Registry
	KindWaitNotify    = declare(126, rule{since: version.V2, lifetime: unlimited}) // blocking, to Waiters
	KindPublish       = declare(127, rule{since: version.V2, lifetime: unlimited}) // pubsub
	KindChannels      = declare(128, rule{since: version.V2})                      // pubsub
	KindAnnounce      = declare(129, rule{since: version.V1, optional: true})      // pubsub
	KindWalkDB        = declare(135, rule{since: version.V2})                      // KindWalk with a database and a type
	KindWalkShards    = declare(136, rule{since: version.V4})                      // KindWalkDB over several shards
	KindWalkPattern   = declare(137, rule{since: version.V6})                      // KindWalkShards with a pattern
	KindRelay         = declare(140, rule{since: version.V1, optional: true})      // the reports of all nodes
	KindLease         = declare(160, rule{since: version.V3})                      // pubsub: where subscribers are
	KindRevoke        = declare(161, rule{since: version.V3, lifetime: unlimited}) // pubsub: ends a lease
	KindPublishPart   = declare(162, rule{since: version.V4, lifetime: unlimited}) // pubsub: a part of a large message
	KindSignOff       = declare(163, rule{since: version.V7, lifetime: brief})     // pubsub: a node has closed its connections
	KindExpectedNodes = declare(164, rule{since: version.V7})                      // pubsub: the nodes that a count must include
	KindForward       = declare(170, rule{since: version.V5})                      // execute: has a leader run scripts
	KindSpace         = declare(171, rule{since: version.V5})                      // diagnostics
	KindSlowlog       = declare(172, rule{since: version.V5})                      // introspect
	KindBusyClients   = declare(173, rule{since: version.V5})                      // introspect
	KindEvents        = declare(174, rule{since: version.V5, lifetime: unlimited}) // events
	KindTrafficHour   = declare(175, rule{since: version.V5})                      // traffic
	KindCacheUse      = declare(176, rule{since: version.V6})                      // cache
	KindCacheReads    = declare(177, rule{since: version.V6})                      // cache: the keys that a follower has read
	KindEditCaches    = declare(178, rule{since: version.V6, lifetime: brief})
	KindCacheClaims   = declare(179, rule{since: version.V7})                      // cache: what each group holds
	KindWarnings      = declare(180, rule{since: version.V1, optional: true})      // admin
	KindSentinel      = declare(181, rule{since: version.V1, optional: true})      // sentinel
	KindMapReaders    = declare(182, rule{since: version.V6})                      // departure
	KindCacheAccesses = declare(183, rule{since: version.V7})                      // cache: the keys that a replica has read
	KindTornKeys      = declare(184, rule{since: version.V1, optional: true})      // admin: checks the keys of a replica
	KindClock         = declare(185, rule{since: version.V4})                      // clock
	KindCacheRecency  = declare(186, rule{since: version.V7})                      // cache: when the keys of a shard were last used
	KindUsage         = declare(188, rule{since: version.V1, optional: true})      // admin: how full a disk is
	KindBackupHistory = declare(190, rule{since: version.V3, lifetime: unlimited}) // backups
	KindBackupsKnown  = declare(191, rule{since: version.V5})                      // backups
	KindSyncTime      = declare(197, rule{since: version.V4})                      // slowdisk
	KindWentOn        = declare(198, rule{since: version.V8})                      // absence
	KindPlannerInput  = declare(205, rule{since: version.V3})                      // rebalance
	KindMembership    = declare(206, rule{since: version.V3})                      // rebalance
	KindStoredBytes   = declare(207, rule{since: version.V4})                      // rebalance: a replica's size on disk
	KindCommitSets    = declare(208, rule{since: version.V6})                      // rebalance: the shards that commit together
	KindWriteTotals   = declare(209, rule{since: version.V7})                      // rebalance: how many writes span groups
	KindPlannerOrder  = declare(215, rule{since: version.V3, lifetime: brief})     // rebalance
	KindReadPermits   = declare(220, rule{since: version.V8})                      // admin: the nodes that may stop
	KindStorePermits  = declare(221, rule{since: version.V8, lifetime: brief})     // admin
	KindProcess       = declare(222, rule{since: version.V8})                      // admin: tells a restart
	KindClusterKeys   = declare(223, rule{since: version.V8})                      // admin: the [cluster] settings in force
	KindPages         = declare(225, rule{since: version.V3})                      // paging
	KindWaitYield     = declare(230, rule{since: version.V3})                      // blocking: has a Registry serve its clients first
	KindClients       = declare(231, rule{since: version.V3, lifetime: brief})     // introspect: CLIENT LIST, KILL or UNBLOCK
	KindMonitor       = declare(232, rule{since: version.V3})                      // introspect
	KindChanges       = declare(233, rule{since: version.V3})                      // changefeed
	KindDenials       = declare(234, rule{since: version.V5})                      // introspect: ACL LOG
	KindConfigure     = declare(243, rule{since: version.V3, lifetime: brief})
	KindConfigured    = declare(244, rule{since: version.V3, lifetime: unlimited}) // notify
	KindUsers         = declare(245, rule{since: version.V5, lifetime: brief})
	KindUsersChanged  = declare(246, rule{since: version.V5, lifetime: unlimited}) // users
)

// rule says when a kind may be sent, and when it expires.
type rule struct {
	since version.Cluster
	// optional marks a kind that some releases of that version do not serve. Its callers do
	// without a node that refuses it.
	optional bool
	lifetime lifetime
}

var kindRules [256]rule

func declare(k Kind, r rule) Kind {
	kindRules[k] = r
	return k
}

// beginCall counts a call, or refuses it if the cluster's version does not have its kind yet.
func (t *Transport) beginCall(k Kind) error {
	if err := version.Require("this request", kindRules[k].since, t.Version()); err != nil {
		return fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	t.calls[k].Add(1)
	return nil
}
