package version

// Each feature is the first cluster version that has it. Its comment says what happens below that version.
const (
	Backups         = V2 // Backups and restores are refused.
	Collections     = V2 // Every key is a string, and the dedup table keeps only small replies.
	Databases       = V2 // Only database 0 exists, and no key has an empty name.
	LiveMoves       = V2 // A shard is frozen for its whole move, which goes on that way after an upgrade.
	Recovery        = V2 // A Raft group that has lost its majority cannot be recovered or abandoned.
	ShortCursors    = V2 // A SCAN cursor is a full 64-bit offset.
	Transactions    = V2 // Commands on several shards run in pieces, and MULTI and scripts are refused.
	VoterChanges    = V2 // The numbers of voters are fixed, and a dead node cannot be removed.
	WitnessedPoints = V2 // A follower that asks for a read index does not confirm the leader's term.

	AutomaticRoles   = V3 // The planner places no replica.
	BackupHistory    = V3 // A node forgets the last backup when it restarts.
	CancelMoves      = V3 // A move cannot be cancelled.
	ChangeStream     = V3 // Writes have no events, so notifications and tracking are refused.
	ClusterClients   = V3 // CLIENT LIST, CLIENT KILL and MONITOR cover one node.
	DatabaseTables   = V3 // Flushing or counting a database walks its keys.
	EntryBudgets     = V3 // The work of one log entry is not limited, and large writes share entries.
	FairPops         = V3 // A new client may pop before those that wait.
	Functions        = V3 // Libraries of functions are refused.
	LargeCollections = V3 // Collections have no rank trees, and large trims and sorts may be refused.
	LongValues       = V3 // A string or an element must fit one row.
	PagedReplies     = V3 // A reply must fit one message.
	ReadableIntents  = V3 // A transaction waits for the intents on the keys that it reads.
	Sentinel         = V3 // A node is no sentinel. This goes by each node's release.
	SubscriberLeases = V3 // Each published message goes to every node.
	TransactionParts = V3 // A transaction's writes to a shard must fit one log entry.

	CompareOptions    = V4 // SET takes no comparison such as IFEQ.
	Compression       = V4 // Tables are written uncompressed.
	ConfirmedClocks   = V4 // A node takes the clocks of all peers to be equally reliable.
	ConsumerProgress  = V4 // A consumer's row lacks its oldest pending entry, and delivery counts overflow.
	CountedWakeups    = V4 // Leaders and blocked clients do not tell each other how many elements are wanted or left.
	FieldExpiry       = V4 // The fields of a hash cannot expire.
	FlushPriority     = V4 // A waiting flush keeps new locks away only if the present ones will end soon.
	GroupWalks        = V4 // A walk over the keys asks each shard by itself.
	LastEntryID       = V4 // XREAD does not take the ID +.
	LeaderAsMaster    = V4 // Sentinels choose their master by name. This goes by the nodes' releases.
	LinkedParts       = V4 // After a loss of data, a shard may apply only some parts of a transaction.
	MessageParts      = V4 // A published message must fit one call.
	PartialLoads      = V4 // A leader answers for all keys of a Load, however much it must read.
	ReservedExpiry    = V4 // A Tick also deletes expired fields of the keys that a transaction has reserved.
	RestorePoints     = V4 // No cut stays pinned for the next backup.
	ScanNoValues      = V4 // HSCAN with NOVALUES runs at its client's node.
	ScriptOrigins     = V4 // A script that is fetched from a peer counts as one that EVAL gave.
	SizedGroups       = V4 // The number of groups follows the hosts alone, and not the data.
	SlowDisks         = V4 // A node with a slow disk keeps its leaderships.
	SmallPages        = V4 // A write to a part of a string rewrites a whole row or a page of 16 KiB.
	StreamedSnapshots = V4 // A leader reads a snapshot twice to state its size, and the receiver may store it first.
	TornKeyErrors     = V4 // A logged command passes over the missing rows of a collection.
	WideBatches       = V4 // Commands on several shards of one group need a transaction.

	Diagnostics    = V5 // Troubleshooting covers only the node that is asked, and events are not saved.
	Families       = V5 // Only hash tags keep keys in one shard.
	Forwarding     = V5 // A script runs at its client's node.
	GroupLimit     = V5 // Nodes do not tell each other their cluster.max_groups.
	GuardedFlushes = V5 // A flush does not check whether another has overtaken it.
	HighDatabases  = V5 // There are 16 databases.
	HintSweeps     = V5 // A stale hint stays in the expiry index until its time.
	Holds          = V5 // A long transaction cannot renew its reservations, or keep its keys from expiring.
	KeyConditions  = V5 // HSETEX takes neither NX nor XX.
	OverduePoints  = V5 // No warning says that a restore point is overdue.
	SpreadMasters  = V5 // All Sentinel clients get one master, which need not be a voter.
	StoredUsers    = V5 // Users come only from the nodes' files.
	TrimPolicies   = V5 // XADD and XTRIM take no policy such as ACKED.
	WideReads      = V5 // A read of several shards of one group needs a transaction.

	Caches           = V6 // No database evicts keys.
	Colocation       = V6 // The planner does not know which shards commit together.
	ConfinedScripts  = V6 // A forwarded script in doubt holds back its connection on all shards.
	ExpiringCalls    = V6 // A node executes a call that arrives after its caller has given up.
	HashedErrorCodes = V6 // Replicas compare the whole texts of stored errors.
	HeaderLoads      = V6 // Another node sends the rows of each small collection that a script reads ahead.
	KeyPatterns      = V6 // KEYS and SCAN fetch all names, and match them at the client's node.
	QueueFamilies    = V6 // A cluster that forms has no default families for RQ and Dramatiq.
	SentinelPorts    = V6 // Nodes do not tell each other their Sentinel ports.
	SharedMapReaders = V6 // A node that leaves redirects only the clients that read the slot map from it.
	SpanningBatches  = V6 // Commands on several groups load their keys first, and each shard logs its own Prepare.

	BackupPatches     = V7 // A restore point holds a changed key whole.
	SkippedCaches     = V7 // A backup cannot leave out the keys of caches.
	AppendedLoads     = V7 // A load puts the members of a sorted set into its rank tree one by one.
	BitRangeChecks    = V7 // BITCOUNT and BITPOS check their range only if the key is a string.
	CacheGrants       = V7 // In a full cache, each group keeps its share by shards, however old its keys are.
	CancelDrains      = V7 // A drain cannot be cancelled.
	CappedEntriesRead = V7 // XGROUP stores an ENTRIESREAD above the stream's count.
	PackedCollections = V7 // Each element of a collection has a row of its own.
	NoTouch           = V7 // CLIENT NO-TOUCH has no effect.
	ReadWaves         = V7 // A read of several groups needs a transaction, and each leader confirms its own term.
	RestoredUsers     = V7 // A cluster does not remember that it has restored the users of another.
	SharedRecency     = V7 // The order of eviction is neither saved nor passed on to other replicas.
	WriteMix          = V7 // No warning says that most writes span groups.

	AbsenceChecks    = V8 // A node that was away closes its clients' connections even if no other node has gone on.
	BackgroundCopies = V8 // No restore point is saved while a full one is copied.
	ContinuedHashes  = V8 // A restore into a full cache can keep a part of a hash whose fields expire soon.
	DeletedUsers     = V8 // A cluster does not remember which users were deleted.
	Once             = V8 // A write with the prefix ONCE is refused.
	OverloadAnswers  = V8 // Forwarded scripts all wait at an overloaded leader, and not at their sender.
	StopPermits      = V8 // `node ok-to-stop` only checks, so two nodes can pass it together.
	SeparateValues   = V8 // A long string or hash value shares a row with its expiry, and is written again when that changes.
	Standby          = V8 // A cluster cannot be demoted, and does not close when another takes over its destination.
)
