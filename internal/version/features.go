package version

// Each feature is the first cluster version that has it. Its comment says what happens below that version,
// which for a version up to Floor is only while an old log is replayed.
const (
	Collections  = V2 // Every key is a string, and the dedup table keeps only small replies.
	Databases    = V2 // Only database 0 exists, and no key has an empty name.
	LiveMoves    = V2 // A shard is frozen for its whole move, which goes on that way after an upgrade.
	Recovery     = V2 // A Raft group that has lost its majority cannot be recovered or abandoned.
	Transactions = V2 // Commands on several shards run in pieces, and MULTI and scripts are refused.
	VoterChanges = V2 // The numbers of voters are fixed, and a dead node cannot be removed.

	AutomaticRoles   = V3 // The planner places no replica.
	CancelMoves      = V3 // A move cannot be cancelled.
	ChangeStream     = V3 // Writes have no events, so notifications and tracking are refused.
	DatabaseTables   = V3 // Flushing or counting a database walks its keys.
	EntryBudgets     = V3 // The work of one log entry is not limited, and large writes share entries.
	Functions        = V3 // Libraries of functions are refused.
	LargeCollections = V3 // Collections have no rank trees, and large trims and sorts may be refused.
	LongValues       = V3 // A string or an element must fit one row.
	PagedReplies     = V3 // A reply must fit one message.
	ReadableIntents  = V3 // A transaction waits for the intents on the keys that it reads.
	TransactionParts = V3 // A transaction's writes to a shard must fit one log entry.

	CompareOptions   = V4 // SET takes no comparison such as IFEQ.
	ConsumerProgress = V4 // A consumer's row lacks its oldest pending entry, and delivery counts overflow.
	FieldExpiry      = V4 // The fields of a hash cannot expire.
	FlushPriority    = V4 // A waiting flush keeps new locks away only if the present ones will end soon.
	LastEntryID      = V4 // XREAD does not take the ID +.
	LinkedParts      = V4 // After a loss of data, a shard may apply only some parts of a transaction.
	PartialLoads     = V4 // A leader answers for all keys of a Load, however much it must read.
	ScanNoValues     = V4 // A logged HSCAN does not take NOVALUES.
	SmallPages       = V4 // A write to a part of a string rewrites a whole row or a page of 16 KiB.
	TornKeyErrors    = V4 // A logged command passes over the missing rows of a collection.
	WideBatches      = V4 // Commands on several shards of one group need a transaction.

	Families       = V5 // Only hash tags keep keys in one shard.
	Forwarding     = V5 // A script runs at its client's node.
	GuardedFlushes = V5 // A flush does not check whether another has overtaken it.
	HighDatabases  = V5 // There are 16 databases.
	HintSweeps     = V5 // A stale hint stays in the expiry index until its time.
	Holds          = V5 // A long transaction cannot renew its reservations, or keep its keys from expiring.
	KeyConditions  = V5 // HSETEX takes neither NX nor XX.
	StoredUsers    = V5 // Users come only from the nodes' files.
	TrimPolicies   = V5 // XADD and XTRIM take no policy such as ACKED.

	Caches           = V6 // No database evicts keys.
	Colocation       = V6 // The planner does not know which shards commit together.
	HashedErrorCodes = V6 // Replicas compare the whole texts of stored errors.
	SpanningBatches  = V6 // Commands on several groups load their keys first, and each shard logs its own Prepare.

	AppendedLoads     = V7 // A load puts the members of a sorted set into its rank tree one by one.
	BitRangeChecks    = V7 // BITCOUNT and BITPOS check their range only if the key is a string.
	CappedEntriesRead = V7 // XGROUP stores an ENTRIESREAD above the stream's count.
	PackedCollections = V7 // Each element of a collection has a row of its own.
	NoTouch           = V7 // CLIENT NO-TOUCH has no effect.

	Once           = V8 // A write with the prefix ONCE is refused.
	StopPermits    = V8 // `node ok-to-stop` only checks, so two nodes can pass it together.
	SeparateValues = V8 // A long string or hash value shares a row with its expiry, and is written again when that changes.
	Standby        = V8 // A cluster cannot be demoted, and does not close when another takes over its destination.

	BriefRecords     = V9 // On a short disk, a logged command keeps its whole reply in the record of ONCE.
	CheckedWalks     = V9 // A script cannot hold a pattern, so its walks are atomic only against other walks.
	ClockOffset      = V9 // Log time that is ahead of the clocks stops until they catch up.
	Feeds            = V9 // No feed can be created.
	FilledSets       = V9 // ZUNIONSTORE and its like put members into the rank tree one by one.
	GuardedRestores  = V9 // Clients can write during a restore.
	HeldMoves        = V9 // Sentinel clients move with writes in flight, and those of one group are never spread.
	LinkProbes       = V9 // A leader does not notice that large packets are lost, and sends no optional snapshot.
	LogConflicts     = V9 // Replicas do not introduce themselves with the history of their logs.
	Machines         = V9 // The planner does not know which nodes share a machine.
	NumberedMessages = V9 // A node cannot tell that it has missed published messages.
	ParkedHints      = V9 // A closed shard visits the expired collections that it keeps every second.
	ReplacedRecords  = V9 // The records of ONCE outlast a restore and a standby's new copy.
	SeededUsers      = V9 // A user with `stored` is a user of the file.
	ShortSearches    = V9 // LREM spends the whole budget of an entry on a list that is too long for it.
	Terms            = V9 // No standby registers, and the catalog alone names the owner of a destination.
)
