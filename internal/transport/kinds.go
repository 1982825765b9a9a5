package transport

// Kind names a message type. The numbers are the wire format, so none is ever
// changed or reused: a new one is also appended to testdata/numbers.golden at
// the root of the repository. A node refuses a kind that it does not serve with
// ErrNotSent.
type Kind uint8

// The kinds of release 0.1.0, served by package peers. 5, 8, 9 and 10 are retired.
const (
	KindReport      Kind = 1
	KindShards      Kind = 2
	KindHint        Kind = 3
	KindExecute     Kind = 4
	KindWalk        Kind = 6
	KindTerms       Kind = 7
	KindConfigs     Kind = 11
	KindNewest      Kind = 12
	KindChange      Kind = 13
	KindRegistry    Kind = 14
	KindAssent      Kind = 15
	KindProgress    Kind = 16
	KindPromise     Kind = 17
	KindPin         Kind = 18
	KindHashes      Kind = 19
	KindRemove      Kind = 20
	KindVitals      Kind = 21
	KindHashSpan    Kind = 22
	KindCondemn     Kind = 23
	KindLatencies   Kind = 24
	KindPoint       Kind = 25
	KindReadReplica Kind = 26
	KindChunks      Kind = 27 // bulk
	KindDrop        Kind = 28
	KindRead        Kind = 29
)

// The kinds of release 0.2.0, served by package peers unless another is named.
const (
	KindProbe       Kind = 30 // upgrade
	KindSizes       Kind = 40
	KindHasPassword Kind = 41
	KindKeyspace    Kind = 42
	KindRemoveNodes Kind = 55 // needs cluster version 2
	KindSurvey      Kind = 60 // recovery
	KindRecover     Kind = 61 // recovery
	KindRepair      Kind = 65
	KindAbandon     Kind = 66
	KindRepairs     Kind = 67
	KindBackup      Kind = 70 // backups; needs cluster version 2
	KindBackupPage  Kind = 71 // backups; bulk; needs cluster version 2
	KindTraffic     Kind = 85 // traffic
	KindPointFor    Kind = 86
	KindQuery       Kind = 100 // needs cluster version 2
	KindScriptFetch Kind = 120 // script
	KindScriptLoad  Kind = 121 // script
	KindScriptFlush Kind = 122 // script
	KindWaitUpdate  Kind = 125 // blocking, to a Registry
	KindWaitNotify  Kind = 126 // blocking, to Waiters
	KindPublish     Kind = 127 // pubsub
	KindChannels    Kind = 128 // pubsub
	KindAnnounce    Kind = 129 // pubsub
	KindWalkDB      Kind = 135 // KindWalk with a database and a type; needs cluster version 2
	KindWalkShards  Kind = 136 // KindWalkDB over several shards; needs cluster version 4
	KindRelay       Kind = 140 // if it is refused, the caller polls each node
)

// The kinds by which package pubsub learns where subscribers are. They need cluster version 3.
const (
	KindLease  Kind = 160
	KindRevoke Kind = 161
)

// KindWaitYield asks a Registry of package blocking to serve its clients first. It needs cluster version 3.
const KindWaitYield Kind = 230

// The kinds by which package introspect reaches the clients of other nodes. They need cluster version 3.
const (
	KindClients Kind = 231 // CLIENT LIST, KILL or UNBLOCK
	KindMonitor Kind = 232
)

// KindChanges polls a group's change stream, from package changefeed. It needs cluster version 3.
const KindChanges Kind = 233

// The kinds that change the settings of the cluster. They need cluster version 3.
const (
	KindConfigure  Kind = 243 // peers, to the ctrler's leader
	KindConfigured Kind = 244 // notify
)

// KindScriptFind is KindScriptFetch, and also tells whether SCRIPT LOAD gave the script. It needs cluster version 4.
const KindScriptFind Kind = 123

// KindPublishPart carries a part of a large message of package pubsub. It needs cluster version 4.
const KindPublishPart Kind = 162

// KindClock asks for a node's steady clock, from package clock. It needs cluster version 4.
const KindClock Kind = 185

// KindUsage asks how full a node's disk is, from package admin. Its caller does without a node that refuses it.
const KindUsage Kind = 188

// KindPages fetches a reply of any size, from package paging. It needs cluster version 3.
const KindPages Kind = 225

// The kinds that are new since release 0.2.0. Their callers do without a node that refuses them.
const (
	KindWarnings      Kind = 180 // admin
	KindSentinel      Kind = 181 // sentinel
	KindBackupHistory Kind = 190 // backups; needs cluster version 3
)

// The kinds of package rebalance. They need cluster version 3.
const (
	KindPlannerInput Kind = 205
	KindMembership   Kind = 206
	KindPlannerOrder Kind = 215
)

// KindTornKeys checks the keys of a replica, from package admin. Its caller does without a node that refuses it.
const KindTornKeys Kind = 184

// KindSyncTime compares the speed of two disks, from package slowdisk. It needs cluster version 4.
const KindSyncTime Kind = 197

// KindStoredBytes asks for a replica's size on disk, from package rebalance. It needs cluster version 4.
const KindStoredBytes Kind = 207

// KindForward has a leader run scripts, from package execute. It needs cluster version 5.
const KindForward Kind = 170

// The kinds of stored users. They need cluster version 5.
const (
	KindUsers        Kind = 245 // peers, to the ctrler's leader
	KindUsersChanged Kind = 246 // users
)

// KindDenials gathers ACL LOG, from package introspect. It needs cluster version 5.
const KindDenials Kind = 234

// KindBackupsKnown asks a node what it has heard of backups. It needs cluster version 5.
const KindBackupsKnown Kind = 191

// The kinds that diagnose a cluster. They need cluster version 5.
const (
	KindSpace       Kind = 171 // diagnostics
	KindSlowlog     Kind = 172 // introspect
	KindBusyClients Kind = 173 // introspect
	KindEvents      Kind = 174 // events
	KindTrafficHour Kind = 175 // traffic
)
