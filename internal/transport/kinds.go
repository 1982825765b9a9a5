package transport

import (
	"fmt"

	"shardkv/internal/version"
)

// Kind names a message type. The numbers are the wire format, so none is ever changed or reused.
// A node refuses a kind that it does not serve with ErrNotSent.
type Kind uint8

// Package peers serves a kind unless another is named. 5, 8, 9, 10, 25, 120 and 177 are retired.
var (
	KindReport        = declare(1, rule{})
	KindShards        = declare(2, rule{})
	KindHint          = declare(3, rule{lifetime: unlimited})
	KindExecute       = declare(4, rule{})
	KindWalk          = declare(6, rule{})
	KindTerms         = declare(7, rule{})
	KindConfigs       = declare(11, rule{})
	KindNewest        = declare(12, rule{})
	KindChange        = declare(13, rule{lifetime: brief})
	KindRegistry      = declare(14, rule{})
	KindAssent        = declare(15, rule{})
	KindProgress      = declare(16, rule{})
	KindPromise       = declare(17, rule{})
	KindPin           = declare(18, rule{})
	KindHashes        = declare(19, rule{})
	KindRemove        = declare(20, rule{lifetime: brief})
	KindVitals        = declare(21, rule{})
	KindHashSpan      = declare(22, rule{})
	KindCondemn       = declare(23, rule{})
	KindLatencies     = declare(24, rule{})
	KindReadReplica   = declare(26, rule{})
	KindChunks        = declare(27, rule{}) // bulk
	KindDrop          = declare(28, rule{})
	KindRead          = declare(29, rule{})
	KindProbe         = declare(30, rule{}) // upgrade
	KindSizes         = declare(40, rule{})
	KindHasPassword   = declare(41, rule{})
	KindKeyspace      = declare(42, rule{})
	KindRemoveNodes   = declare(55, rule{lifetime: brief})
	KindSurvey        = declare(60, rule{})                // recovery
	KindRecover       = declare(61, rule{lifetime: brief}) // recovery
	KindRepair        = declare(65, rule{})
	KindAbandon       = declare(66, rule{lifetime: brief})
	KindRepairs       = declare(67, rule{})
	KindBackup        = declare(70, rule{}) // backups
	KindBackupPage    = declare(71, rule{}) // backups; bulk
	KindTraffic       = declare(85, rule{}) // traffic
	KindPointFor      = declare(86, rule{})
	KindQuery         = declare(100, rule{})
	KindScriptLoad    = declare(121, rule{})                    // script
	KindScriptFlush   = declare(122, rule{})                    // script
	KindScriptFind    = declare(123, rule{})                    // script: a script's source, and whether SCRIPT LOAD gave it
	KindWaitUpdate    = declare(125, rule{lifetime: unlimited}) // blocking, to a Registry
	KindWaitNotify    = declare(126, rule{lifetime: unlimited}) // blocking, to Waiters
	KindPublish       = declare(127, rule{lifetime: unlimited}) // pubsub
	KindChannels      = declare(128, rule{})                    // pubsub
	KindAnnounce      = declare(129, rule{})                    // pubsub
	KindWalkDB        = declare(135, rule{})                    // KindWalk with a database and a type
	KindWalkShards    = declare(136, rule{})                    // KindWalkDB over several shards
	KindWalkPattern   = declare(137, rule{})                    // KindWalkShards with a pattern
	KindRelay         = declare(140, rule{})                    // the reports of all nodes
	KindLease         = declare(160, rule{})                    // pubsub: where subscribers are
	KindRevoke        = declare(161, rule{lifetime: unlimited}) // pubsub: ends a lease
	KindPublishPart   = declare(162, rule{lifetime: unlimited}) // pubsub: a part of a large message
	KindSignOff       = declare(163, rule{lifetime: brief})     // pubsub: a node has closed its connections
	KindExpectedNodes = declare(164, rule{})                    // pubsub: the nodes that a count must include
	KindForward       = declare(170, rule{})                    // execute: has a leader run scripts
	KindSpace         = declare(171, rule{})                    // diagnostics
	KindSlowlog       = declare(172, rule{})                    // introspect
	KindBusyClients   = declare(173, rule{})                    // introspect
	KindEvents        = declare(174, rule{lifetime: unlimited}) // events
	KindTrafficHour   = declare(175, rule{})                    // traffic
	KindCacheUse      = declare(176, rule{})                    // cache
	KindEditCaches    = declare(178, rule{lifetime: brief})
	KindCacheClaims   = declare(179, rule{}) // cache: what each group holds
	KindWarnings      = declare(180, rule{}) // admin
	KindSentinel      = declare(181, rule{}) // sentinel
	KindMapReaders    = declare(182, rule{}) // departure
	KindCacheAccesses = declare(183, rule{}) // cache: the keys that a replica has read
	KindTornKeys      = declare(184, rule{}) // admin: checks the keys of a replica
	KindClock         = declare(185, rule{}) // clock
	KindCacheRecency  = declare(186, rule{}) // cache: when the keys of a shard were last used
	KindEditFeeds     = declare(187, rule{since: version.Feeds, lifetime: brief})
	KindUsage         = declare(188, rule{})                     // admin: how full a disk is
	KindFeedReports   = declare(189, rule{since: version.Feeds}) // feeds
	KindBackupHistory = declare(190, rule{lifetime: unlimited})  // backups
	KindBackupsKnown  = declare(191, rule{})                     // backups
	KindSyncTime      = declare(197, rule{})                     // slowdisk
	KindWentOn        = declare(198, rule{})                     // absence
	KindPlannerInput  = declare(205, rule{})                     // rebalance
	KindMembership    = declare(206, rule{})                     // rebalance
	KindStoredBytes   = declare(207, rule{})                     // rebalance: a replica's size on disk
	KindCommitSets    = declare(208, rule{})                     // rebalance: the shards that commit together
	KindWriteTotals   = declare(209, rule{})                     // rebalance: how many writes span groups
	KindPlannerOrder  = declare(215, rule{lifetime: brief})      // rebalance
	KindReadPermits   = declare(220, rule{})                     // admin: the nodes that may stop
	KindStorePermits  = declare(221, rule{lifetime: brief})      // admin
	KindProcess       = declare(222, rule{})                     // admin: tells a restart
	KindClusterKeys   = declare(223, rule{})                     // admin: the [cluster] settings in force
	KindPages         = declare(225, rule{})                     // paging
	KindWaitYield     = declare(230, rule{})                     // blocking: has a Registry serve its clients first
	KindClients       = declare(231, rule{lifetime: brief})      // introspect: CLIENT LIST, KILL or UNBLOCK
	KindMonitor       = declare(232, rule{})                     // introspect
	KindChanges       = declare(233, rule{})                     // changefeed
	KindDenials       = declare(234, rule{})                     // introspect: ACL LOG
	KindConfigure     = declare(243, rule{lifetime: brief})
	KindConfigured    = declare(244, rule{lifetime: unlimited}) // notify
	KindUsers         = declare(245, rule{lifetime: brief})
	KindUsersChanged  = declare(246, rule{lifetime: unlimited})        // users
	KindUsersCopy     = declare(247, rule{since: version.SeededUsers}) // users

	KindGapNotice = declare(251, rule{since: version.NumberedMessages, lifetime: unlimited}) // pubsub
)

// rule says when a kind may be sent, and when it expires.
type rule struct {
	since    version.Cluster // zero once every node serves the kind, which is from version.Floor on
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
