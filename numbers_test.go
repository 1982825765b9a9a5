package main

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"shardkv/internal/kv"
	_ "shardkv/internal/kv/commands"
)

// formats selects the constants whose values are logged, stored or sent. A label stays when
// its constants move. A pattern matches "type.name", with an empty type for an untyped constant.
var formats = []struct{ label, dir, pattern string }{
	{"placement", "ctrler/placement", `\.(tag|row)[A-Z]`},
	{"placement", "ctrler/planner/layout", `\.Tag[A-Z]`},
	{"placement", "internal/settings", `\.Tag[A-Z]`},
	{"placement", "ctrler/permit", `\.Tag[A-Z]`},
	{"promise", "ctrler/promise", `^Kind\.`},
	{"machine", "group/machine", `^(Kind|Code)\.|\.(\w+Row|stepVersion|wideVersion|chunkWithOther)$`},
	{"consensus", "internal/consensus", `^Kind\.`},
	{"raftnet", "internal/consensus/raftnet", `^rpcKind\.`},
	{"kv", "internal/kv", `^(Kind|Type|Event)\.|\.(withEvents|selectDB|OpLoad|OpUpkeep|Op[GS]etRole|OpApply|Op(Trim)?Feed|OpFlush\w+|layoutVersion|timesVersion|packedVersion|\w+Prefix|headerVersion)$`},
	{"dict", "internal/kv/dict", `Row$|\.opPurge$`},
	{"rank", "internal/kv/rank", `Row$`},
	{"stream", "internal/kv/stream", `Row$|\.op\w+Probe$`},
	{"zset", "internal/kv/zset", `Row$`},
	{"transport", "internal/transport", `^(status|streamType)\.`},
	{"changes", "internal/changes", `^Kind\.`},
	{"txn", "internal/txn", `^(Level|Link|QueryKind|StepKind|Verdict)\.|\.with(Until|Priority|outRows|outTouch)$`},
	{"version", "internal/version", `\.V\d`},
	{"membership", "membership", `\.flag[A-Z]`},
	{"migrate", "migrate", `^(OrderKind|Phase|Status|Outcome)\.`},
	{"backups", "node/ops/backups", `^op\.`},
	{"paging", "node/router/paging", `^(op|status)\.`},
	{"pubsub", "node/messaging/pubsub", `^Kind\.`},
	{"peers", "node/peers/control", `^Verb\.`},
	{"rpc", "node/peers/rpc", `^Code\.`},
	{"acl", "node/access/acl", `^(Level|Use)\.`},
	{"forward", "node/redis/forward", `\.(Item\w+|Done|Refused|InDoubt|Unconfined|Overloaded|Confined)$`},

	// The versions, flags and framing of encodings.
	{"archive", "internal/backup/archive", `\.(formatVersion|withFunctions|withPoints|withFamilies|withPatches|withCopies|copyMark)$`},
	{"backup", "internal/backup", `\.((keyed|inherited)Bytes|continuedPrefix)$`},
	{"standby", "internal/standby", `^Role\.[A-Z]|\.recoveryTerms$`},
	{"topology", "node/peers/topology", `\.runningClosed$`},
	{"consensus", "internal/consensus", `\.(envelopeVersion|GenerationTerms)$`},
	{"databases", "group/databases", `\.(format|formatV[568]|dbBits|generationBits|highDB|hashBits)$`},
	{"datadir", "node/local/datadir", `\.formatOne$`},
	{"dict", "internal/kv/dict", `\.(timeLen|valueRef)$`},
	{"eviction", "group/eviction", `\.fileFormat$`},
	{"group", "group", `\.recencyFile$`},
	{"function", "node/script/function", `\.formatVersion$`},
	{"kv", "internal/kv", `^RestoreForm\.|\.(valueVersion|withOrigin|(Low)?Databases|pageSubLen|TimedItemParts|Flush(Done|Locked|Behind|Parts|Overtaken)|Upkeep(Done|More|Busy)|Apply(Done|More))$`},
	{"layout", "ctrler/planner/layout", `Version$`},
	{"machine", "group/machine", `\.((batch|batchReply|chunk|entry|record)Version|(prefix|hash|lane|time|id|offset|distance)Len)$`},
	{"membership", "membership", `Version$|\.(supportsShift|addr(Name|4|6))$`},
	{"migrate", "migrate", `\.(shardVersion|hasJournal|restartStep|flag[A-Z]\w+)$`},
	{"placement", "ctrler/placement", `Version$`},
	{"promise", "ctrler/promise", `Version$`},
	{"raftlog", "internal/consensus/raftlog", `\.(meta|held)Version$`},
	{"raftnet", "internal/consensus/raftnet", `\.rpcVersion$`},
	{"rpc", "node/peers/rpc", `\.callVersion$`},
	{"settings", "internal/settings", `\.commandVersion$`},
	{"permit", "ctrler/permit", `\.commandVersion$`},
	{"shard", "internal/shard", `\.(configVersion|configWithFamilies|Slots)$`},
	{"snapshot", "internal/consensus/snapshot", `Version$`},
	{"sstable", "store/sstable", `\.storedSumSlot$`},
	{"store", "store", `Version$|\.(ownRows|streamMagic|frame(Meta|Rows|End))$`},
	{"topology", "node/peers/topology", `\.reportVersion$`},
	{"transport", "internal/transport", `Magic$|\.answer(Accept|Refuse)$`},
	{"txn", "internal/txn", `\.(recordVersion|recordWithIDs|IDLen)$`},
	{"users", "node/access/users", `\.(fileFormat|\w+Prefix|deletedKey)$`},

	// Limits beyond which a replica or a peer refuses what it is given.
	{"dict", "internal/kv/dict", `\.(maxExpiry|maxStoredTime)$`},
	{"kv", "internal/kv", `\.(Max(Key|Keys|Command|Args|Reply|WriteReply|Write|Scan|String|LongValue|LongRow|Sub|Events)|maxStringArgs|ReplyOverhead)$`},
	{"machine", "group/machine", `\.(MaxBatch|maxBatches|MaxConfigs)$`},
	{"stream", "internal/kv/stream", `\.maxStreamName$`},
	{"kv", "internal/kv", `\.maxRecordKey$`},
	{"standby", "internal/standby", `\.maxID$`},
	{"txn", "internal/txn", `\.Max(Reserved|Receipt)$`},
	{"forward", "node/redis/forward", `\.maxPerMessage$`},
	{"settings", "internal/settings", `\.Max(UserRecords|UserBytes|CacheSize)$`},
	{"cache", "internal/cache", `\.(MaxVictims|slackDivisor)$`},
	{"feed", "internal/feed", `^State\.|\.((Max|Min)[A-Z]\w+|\w+Overhead|blockWeight|sameText)$`},
	{"shard", "internal/shard", `\.MaxPattern(s|Bytes)$`},
	{"wave", "internal/wave", `\.maxList$`},

	// Times that one node expects another to keep.
	{"presence", "node/messaging/presence", `\.(Close|Omit)After$`},
	{"permit", "ctrler/permit", `\.Lifetime$`},

	// Thresholds that decide which rows an entry writes. A wide batch also logs reads, and stores their replies.
	{"kv", "internal/kv", `\.(PageBytes|smallPage\w+|singlePageMark|max(Unpaged|Inline|SinglePage)|MaxElement|MaxValue|MaxOnceReply|RowOverhead|itemMemory|(entry|upkeep)(Read|Write)|\w+Cost|free(Bytes|Per\w+)|discard(Len|Bytes)|maxDiscarded)$`},
	{"dict", "internal/kv/dict", `\.(maxInline|pickWindow|rowsPer\w+|compact\w+|maxPageBytes|maxIntSet|maxRepeats|maxBesideExpiry)$`},
	{"hll", "internal/kv/hll", `\.maxSparseSize$`},
	{"list", "internal/kv/list", `\.(manyRemovals|maxDenseLeaves)$`},
	{"rank", "internal/kv/rank", `\.(MaxLeaf|MaxUnindexed|maxNodeBytes|minFanout)$`},
	{"stream", "internal/kv/stream", `\.(entryFraming|nodeEntries|nodeBytes|removedDeliveries|feedTrim\w+)$`},
	{"zset", "internal/kv/zset", `\.(maxSortedPrefix|gapSampling|minGapKey|maxGaps)$`},
	{"machine", "group/machine", `\.((cache|flush|cleanup|minCleanup)Rows|flushWait\w*|countLease|upkeepReminder|(inline|renew)\w+|wide\w+Bytes|Max\w+PerTick|exactHint|farHint|hintSample|sweepDelay|recordPiece|\w+Recheck)$`},
	{"machine", "group/machine", `\.((p|maxP)ackedBytes|manyElements|fewWrites|feedRows|recordBytes|marksPerPage|markLen|closedClock|heldExpiry)$`},
	{"payload", "internal/kv/payload", `\.maxOrdered$`},
	{"placement", "ctrler/placement", `\.(FullEvery|RememberedConfigs|virtualNodes)$`},
	{"shard", "internal/shard", `\.LaneTTL$`},
	{"txn", "internal/txn", `\.(StuckAfter|WatchTTL)$`},
}

// notFormats are the constants that count the others, and those that never leave a node.
var notFormats = regexp.MustCompile(`\.(kinds|codes|verdicts|phases|orderKinds|Statuses|slabRow|kindEnd|typeEnd|Verbatim|Push|Quiet)$`)

// The first lines of the golden file are those of releases, which nothing may change.
const (
	releasedNumbers = 891
	releasedSum     = "8bebe8677abb04a03524227417a0a8f25a65070da87f4ac44b1c1986fa7a2b56"
)

// renamed has the present lines of released numbers whose constants have another name now.
var renamed = map[string]string{
	"archive 4 newestFormat":   "archive 4 withFamilies",
	"kv 16 Databases":          "kv 16 LowDatabases",
	"execute 0 forwardDone":    "forward 0 Done",
	"execute 1 forwardRefused": "forward 1 Refused",
	"execute 2 forwardInDoubt": "forward 2 InDoubt",
	"execute 0 stepAtSender":   "forward 0 ItemAtSender",
	"execute 1 stepData":       "forward 1 ItemData",
	"execute 2 stepScript":     "forward 2 ItemScript",
	"execute 24 maxPerMessage": "forward 24 maxPerMessage",
}

// retired has the released numbers that no supported release sends any more. None is ever reused.
var retired = []string{"transport.Kind 25 KindPoint", "transport.Kind 120 KindScriptFetch", "transport.Kind 177 KindCacheReads"}

// TestNumbers compares the numbers that logs, disks and peers depend on with
// testdata/numbers.golden. That file has no -rewrite: lines are only appended.
func TestNumbers(t *testing.T) {
	text, err := os.ReadFile("testdata/numbers.golden")
	if err != nil {
		t.Fatal(err)
	}
	golden := strings.Split(strings.TrimSpace(string(text)), "\n")
	released := strings.Join(golden[:min(releasedNumbers, len(golden))], "\n")
	if sum := fmt.Sprintf("%x", sha256.Sum256([]byte(released))); sum != releasedSum {
		t.Errorf("the first %d lines of numbers.golden are released and have changed (%s): restore them", releasedNumbers, sum)
	}
	var found []string
	for s := range kv.Specs() {
		found = append(found, fmt.Sprintf("op %d %s since %d", s.Op, s.Name, s.Version))
	}
	found = append(found, transportKinds(t, released)...)
	for _, f := range formats {
		found = append(found, constants(t, f.label, f.dir, regexp.MustCompile(f.pattern))...)
	}
	for i, line := range golden {
		golden[i] = cmp.Or(renamed[line], line)
	}
	for _, line := range golden {
		if !slices.Contains(found, line) && !slices.Contains(retired, line) {
			t.Errorf("%q has changed or is gone: restore it, since stored data and older nodes depend on it", line)
		}
	}
	for _, line := range found {
		if !slices.Contains(golden, line) {
			t.Errorf("if this number is new, append it to testdata/numbers.golden:\n%s", line)
		}
	}
}

// constants returns a line for each constant of a package that matches, and checks that
// no two of a named type are equal.
func constants(t *testing.T, label, dir string, pattern *regexp.Regexp) (lines []string) {
	paths, _ := filepath.Glob(filepath.Join(dir, "*.go"))
	positions := token.NewFileSet()
	var files []*ast.File
	for _, path := range slices.DeleteFunc(paths, func(p string) bool { return strings.HasSuffix(p, "_test.go") }) {
		f, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	// Constants need no imports, so the errors about those are ignored.
	pkg, _ := (&types.Config{IgnoreFuncBodies: true, Error: func(error) {}}).Check(dir, positions, files, nil)
	taken := map[string]string{}
	for _, name := range pkg.Scope().Names() {
		c, ok := pkg.Scope().Lookup(name).(*types.Const)
		if !ok {
			continue
		}
		kind := ""
		if named, ok := c.Type().(*types.Named); ok {
			kind = named.Obj().Name()
		}
		if !pattern.MatchString(kind+"."+name) || notFormats.MatchString(kind+"."+name) {
			continue
		}
		number := strings.TrimSuffix(label+"."+kind, ".") + " " + c.Val().String()
		if other := taken[number]; other != "" && kind != "" {
			t.Errorf("%s and %s are both %s", other, name, number)
		}
		taken[number], lines = name, append(lines, number+" "+name)
	}
	return lines
}

// transportKinds returns a line for each row in the table of calls, whose numbers must rise.
func transportKinds(t *testing.T, released string) (lines []string) {
	source, err := os.ReadFile("internal/transport/kinds.go")
	if err != nil {
		t.Fatal(err)
	}
	last := 0
	for _, m := range regexp.MustCompile(`(Kind\w+) += declare\((\d+),(.*)`).FindAllStringSubmatch(string(source), -1) {
		number, _ := strconv.Atoi(m[2])
		if number <= last {
			t.Errorf("%s has the number %d, and follows %d", m[1], number, last)
		}
		last = number
		prefix := fmt.Sprintf("transport.Kind %d ", number)
		switch {
		case slices.ContainsFunc(retired, func(line string) bool { return strings.HasPrefix(line, prefix) }):
			t.Errorf("%s has the retired number %d: choose another", m[1], number)
		case !strings.Contains(released, prefix) && !strings.Contains(m[3], "since: "):
			t.Errorf("%s is new, so older nodes do not serve it: give its rule the newest cluster version", m[1])
		}
		lines = append(lines, prefix+m[1])
	}
	for _, line := range constants(t, "transport", "internal/transport", regexp.MustCompile(`^Kind\.`)) {
		t.Errorf("%s has no cluster version: make it a row of the table in kinds.go", line)
	}
	return lines
}
