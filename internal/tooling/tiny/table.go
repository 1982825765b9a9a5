package tiny

// Declarations are named as package.Name or package.Type.Method, so files and folders may move.

// thresholds gives constants other values.
var thresholds = map[string]int{
	// Transactions: a part has about three rows, and a copy of six is streamed.
	"txn.partWeight":       800,
	"txn.queryKeys":        3,
	"txn.minPage":          2,
	"txn.readableBytes":    512,
	"machine.recordPiece":  200,
	"machine.answerBytes":  1024,
	"machine.omittedBytes": 128,
	"machine.smallValue":   32,
	"txn.SmallCollection":  64,

	// String pages and element pieces. MaxValue must still hold the header of a collection.
	"kv.MaxValue":          500,
	"kv.maxUnpaged":        500,
	"kv.maxInline":         30,
	"dict.maxBesideExpiry": 8,
	"kv.PageBytes":         64,
	"kv.MaxElement":        100,
	"kv.MaxLongRow":        25_000,    // the number of a piece is one byte
	"kv.MaxWriteReply":     1_040_000, // would follow MaxElement

	// Reply pages.
	"kv.MaxReply":   600,
	"kv.SmallRoom":  512,
	"kv.MediumRoom": 2048,
	"kv.pageBytes":  300,
	"kv.pageScan":   500,

	// Rank trees, and the gaps and ties of sorted sets.
	"rank.MaxLeaf":         2,
	"rank.MaxUnindexed":    4,
	"rank.maxNodeBytes":    24,
	"rank.minFanout":       2,
	"list.maxDenseLeaves":  3,
	"zset.gapSampling":     2,
	"zset.maxGaps":         3,
	"zset.maxSortedPrefix": 16,

	// Trims, upkeep and the deletion of collections.
	"kv.discardLen":           2,
	"kv.maxDiscarded":         5,
	"kv.upkeepRead":           1024,
	"kv.upkeepWrite":          512,
	"list.manyRemovals":       1,
	"machine.packedBytes":     96,
	"machine.inlineLen":       2,
	"machine.cleanupRows":     64,
	"machine.renewTombstones": 4,

	// Entry budgets.
	"kv.entryRead":   2048,
	"kv.entryWrite":  1024,
	"kv.freeBytes":   256,
	"kv.freePerByte": 1,
	"kv.freePerArg":  128,

	// Wide batches.
	"txn.MaxWideCommands":     5,
	"machine.wideReplyBytes":  128,
	"machine.wideExcessBytes": 256,

	// Flushes, key counts, moves and backups.
	"machine.flushRows":     2,
	"machine.minCounted":    2,
	"machine.ChunkBytes":    2048,
	"backup.recordItems":    3,
	"backup.recordBytes":    200,
	"backup.keyedBytes":     100,
	"backup.PageBytes":      1024,
	"backups.frameBytes":    256,
	"backups.pipelineBytes": 512,

	// With small memtables, rows reach tables and a leak shows in the heap.
	"store.MinMemTable": 1 << 20,
}

// exceptions keep a constant large in one function, where clients would see the difference.
var exceptions = []struct {
	function, constant string
	value              int
}{
	{"stream.xread", "MaxReply", 6 << 20}, // it returns fewer entries than asked for
}

// paths are what a run must reach. One is taken when its function is entered and the condition holds.
var paths = []struct{ name, function, condition string }{
	{"a commit in parts", "txn.Attempt.commitInParts", "true"},
	{"a collection cut between parts", "txn.Op.further", "true"},
	{"a streamed copy", "txn.Attempt.copyRound", "true"},
	{"a write to string pages", "kv.Collection.writePages", "offset > 0"},
	{"a string with a single page", "kv.Write.moveToSinglePage", "true"},
	{"a single page in a transaction", "txn.remote.singlePage", "true"},
	{"a hash value in a row of its own", "dict.Dict.resolve", "d.isRef(stored)"},
	{"a string in reply pages", "kv.call.stringPages", "true"},
	{"a listing in reply pages", "kv.Stage.turnPage", "!s.pager.page.Last"},
	{"an element in pieces", "kv.Collection.joinPieces", "true"},
	{"a rank tree with inner nodes", "rank.Tree.split", "true"},
	{"a rank tree of a list", "rank.Tree.SplitLast", "true"},
	{"a trim of a list", "list.List.discardOutside", "true"},
	{"a trim of a sorted set", "zset.zset.discard", "true"},
	{"a trim of a stream", "stream.stream.discardOldest", "true"},
	{"a write into a trimmed range", "kv.Collection.Insert", "c.InDiscarded(sub)"},
	{"upkeep after a trim", "kv.Collection.purgeNext", "true"},
	{"upkeep of a rank tree", "rank.Tree.Extend", "true"},
	{"a change of packed rows", "kv.Packed.Merge", "p != nil"},
	{"a collection that outgrows its key's row", "machine.Machine.unpack", "rows != nil"},
	{"a collection that is packed once it has shrunk", "machine.Machine.pack", "v.ID == 0 && v.Revision > 1 && v.Bytes < packedBytes/2"},
	{"a deletion in the background", "machine.Machine.cleanUp", "true"},
	{"a command beyond its entry's budget", "kv.Budget.run", "c.Large"},
	{"a wide batch of several commands", "coordinator.Coordinator.CountWide", "err == nil && len(b.Commands) > 1"},
	{"a wide batch that is refused", "coordinator.Coordinator.CountWide", "err == ErrNotWide"},
	{"a flush in the background", "machine.Machine.purgeFlushed", "len(t.Flushed) > 0"},
	{"a shard that counts its keys", "machine.Machine.startCounting", "true"},
	{"a move in several chunks", "machine.Machine.cutover", "true"},
	{"a move that catches up with writes", "machine.View.addChanges", "j.End > 0"},
	{"a key restored from several records", "backup.Record.Command", "rec.Offset > 0"},
}

// hooks are statements to put at the start of functions.
var hooks = map[string]string{
	"main.main":          "tinyprobe.CollectOnSignal()",
	"datadir.Disk.judge": "free = tinyprobe.FreeSpace(d.dir, free)",
}
