package machine_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"hash"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/kv/stream"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// pinnedLog is a section of a file testdata/versionN.txt.
type pinnedLog struct{ title, input, sum string }

func readLogs(t *testing.T, v version.Cluster) (logs []pinnedLog) {
	text, err := os.ReadFile(fmt.Sprintf("testdata/version%d.txt", v))
	if err != nil {
		t.Fatal(err)
	}
	for section := range strings.SplitSeq(string(text), "\n\n") {
		if strings.HasPrefix(section, "#") {
			continue
		}
		input, sum, _ := strings.Cut(strings.TrimSpace(section), "\n= ")
		title, input, _ := strings.Cut(input, "\n")
		logs = append(logs, pinnedLog{title, input, sum})
	}
	return logs
}

// inputOf returns the lines of a log, from the last version up to v that spells them out.
func inputOf(t *testing.T, v version.Cluster, title string) string {
	for _, l := range readLogs(t, v) {
		if l.title == title && l.input != "as before" {
			return l.input
		}
	}
	return inputOf(t, v-1, title)
}

// replayLogs compares the sums of a cluster version's logs with those that its release computed.
func replayLogs(t *testing.T, v version.Cluster) {
	for _, l := range readLogs(t, v) {
		t.Run(l.title, func(t *testing.T) {
			r := newReplay(t, v-1)
			r.pinned = v
			input := inputOf(t, v, l.title)
			if !strings.Contains(input, "finalize") {
				r.do("finalize")
			}
			inOrder, atRandom, _ := strings.Cut(strings.ReplaceAll(input, "\n", ";"), "at random:")
			for line := range strings.SplitSeq(inOrder, ";") {
				t.Logf("%.60s: %.100s", line, r.do(line))
			}
			lines := strings.Split(atRandom, ";")
			for range 40 * len(lines) {
				r.do(lines[r.random.Uint64()%uint64(len(lines))])
			}
			if got := fmt.Sprintf("%x", r.sum.Sum(nil)); got != l.sum {
				t.Errorf("replies and rows sum to %s, in the release of version %d to %s", got, v, l.sum)
			}
		})
	}
}

// replay runs the lines of a pinnedLog on one shard. It sums each entry, its
// replies and the rows that it changes.
type replay struct {
	machine  *machine.Machine
	rows     *treeRows
	t        *testing.T
	sum      hash.Hash
	random   *rand.PCG
	clock    int64
	seq      uint64
	txn      txn.ID          // the last transaction
	pinned   version.Cluster // of the log, which "finalize" reaches
	until    int64           // the txn.Op.Until of transactions
	owner    txn.Owner       // of steps and queries
	receipts []txn.Receipt   // of commits
	covered  []shard.ID      // of steps
	last     []byte          // the last entry
	primary  *primary        // whose keys a standby applies
}

func newReplay(t *testing.T, v version.Cluster) *replay {
	r := &replay{machine: oneShard(1).machine, rows: newTreeRows(), t: t, sum: sha256.New(), random: rand.NewPCG(3, 3), clock: 1000}
	r.apply(machine.EncodeConfigs(r.clock, oneShardConfig(1, 1)))
	r.apply(machine.EncodeUpgrade(r.clock, v))
	return r
}

// do runs one line and describes its outcome.
func (r *replay) do(line string) (outcome string) {
	verb, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
	r.clock++
	r.seq++
	if times, err := strconv.Atoi(strings.TrimSuffix(verb, "x")); err == nil {
		for range times {
			outcome = r.do(rest)
		}
		return outcome
	}
	if kind := slices.Index([]string{"commit", "decide", "apply", "rollback", "forget"}, verb); kind >= 0 {
		return r.send(txn.Step{Kind: txn.Commit + txn.StepKind(kind), Participants: []shard.ID{0}})
	}
	switch verb {
	case "":
		return ""
	case "tick":
		ms, _ := strconv.Atoi(rest)
		r.clock += int64(ms)
		return r.apply(machine.EncodeTick(r.clock))
	case "reserved":
		return r.tickReserved(strings.Fields(rest))
	case "retry":
		return r.apply(r.last)
	case "shards":
		return r.startWithShards(strings.Fields(rest))
	case "receipt":
		return r.doWithReceipt(rest)
	case "recall":
		return r.recall(rest)
	case "owner":
		return r.doAsOwner(rest)
	case "hold":
		return r.hold(strings.Fields(rest))
	case "until":
		return r.doUntil(rest)
	case "aside":
		defer func(id txn.ID) { r.txn = id }(r.txn)
		return r.do(rest)
	case "query":
		return r.query(txn.Query{Kind: txn.Load}, strings.Fields(rest))
	case "headers":
		return r.query(txn.Query{Kind: txn.Load, NoRows: true}, strings.Fields(rest))
	case "logtime":
		return r.query(txn.Query{Kind: txn.LogTime}, strings.Fields(rest))
	case "caches":
		return r.setCaches(rest)
	case "evict":
		return r.apply(r.evictEntry(rest))
	case "grant":
		return r.evictWithGrant(rest)
	case "sizes":
		return r.doWithSizes(rest)
	case "zload":
		return r.loadMembers(rest)
	case "primary":
		return r.doAtPrimary(rest)
	case "ship":
		return r.ship(rest)
	case "recover":
		generation, _ := cutNumber(rest)
		return r.apply(machine.EncodeRepair(r.clock, migrate.Order{Kind: migrate.Recover, Generation: generation}))
	case "carry":
		return r.carry(rest)
	case "covering":
		return r.doCovering(rest)
	case "hash":
		return r.sumHash()
	case "finalize":
		return r.apply(machine.EncodeUpgrade(r.clock, r.pinned))
	case "handover":
		return r.handOver()
	case "count":
		return r.apply(machine.EncodeCount(r.clock, 0))
	case "read":
		_, reply := r.machine.Publish().Read(r.rows, 0, r.command(rest))
		r.sum.Write(reply.Append(nil))
		return describeReply(reply)
	case "reload":
		return r.reload([]byte(rest))
	case "exec", "prepare", "parts", "linked", "unfinished", "gapped":
		return r.transaction(verb, r.command(rest))
	}
	var batches []machine.Batch
	for batch := range strings.SplitSeq(line, "|") {
		batches = append(batches, r.batch(batch))
	}
	return r.log(batches...)
}

func (r *replay) batch(text string) (b machine.Batch) {
	text, b.Wide = strings.CutPrefix(strings.TrimSpace(text), "wide ")
	for command := range strings.SplitSeq(text, ",") {
		b.Commands = append(b.Commands, r.command(command))
	}
	return b
}

func (r *replay) command(line string) (c kv.Command) {
	name, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
	switch name {
	case "large":
		c = r.command(rest)
		c.Large = true
	case "notouch":
		c = r.command(rest)
		c.NoTouch = true
	case "once", "waiting", "shared":
		c = r.onceCommand(name, rest)
	case "role":
		c = roleCommand(rest)
	case "getrole":
		c = kv.Command{Op: kv.OpGetRole}
	case "db3":
		c = r.command(rest)
		c.DB = 3
		c.Origin = 7
	case "db16", "db254":
		number, _ := strconv.Atoi(name[2:])
		c = r.command(rest)
		c.DB = kv.DBOf(number)
	case "guarded":
		flushes, flush := cutNumber(rest)
		c = kv.GuardedFlush(r.command(flush), flushes)
	case "upkeep":
		c = kv.UpkeepCommand(kv.Key{Name: rest})
	case "extend":
		c = kv.LoadIfExists(kv.LoadCommand(0, []byte(rest), kv.Set, 0, false, [][][]byte{{[]byte("member")}}))
	case "probe":
		c, _ = stream.Probe(r.command(rest))
	case "restore":
		c = r.restoreCommand(rest)
	case "flushdb", "flushall":
		c = kv.FlushCommand(0, name == "flushall")
	default:
		for s := range kv.Specs() {
			if s.Name == name {
				return kv.Command{Op: s.Op, Args: expandWords(strings.ReplaceAll(rest, "#", fmt.Sprint(r.seq)), r.random)}
			}
		}
		r.t.Fatalf("unknown command in %q", line)
	}
	return c
}

// log applies an entry with a lane for each batch.
func (r *replay) log(batches ...machine.Batch) string {
	for i := range batches {
		batches[i].Lane = shard.Lane{Origin: 1, Num: uint32(i)}
		batches[i].Seq = r.seq
		batches[i].Stamp = r.clock
	}
	return r.applyBatches(batches...)
}

func (r *replay) applyBatches(batches ...machine.Batch) string {
	if r.pinned >= version.V4 {
		r.sumNeededVersions(batches)
	}
	var encoded [][]byte
	for _, b := range batches {
		encoded = append(encoded, b.Append(nil))
	}
	return r.apply(machine.EncodeBatches(r.clock, encoded))
}

// handOver moves the shard to group 2, where the log continues.
func (r *replay) handOver() (outcome string) {
	donor, config := *r, machine.EncodeConfigs(r.clock, oneShardConfig(1, 1), oneShardConfig(2, 2))
	donor.apply(config)
	r.machine, r.rows = oneShard(2).machine, newTreeRows()
	r.do("finalize")
	r.apply(config)
	for r.machine.Publish().Shard(0).Status == migrate.Pulling {
		at := []migrate.Place{{Cursor: r.machine.Pending()[0].Cursor}}
		if entry := donor.machine.Publish().Prepare(donor.rows, at, 50_000, migrate.Journal{ID: 1, Limit: 1 << 20}); entry != nil {
			donor.apply(entry(r.clock))
		}
		chunks, err := donor.machine.Publish().Chunks(donor.rows, at, 50_000)
		if err != nil {
			r.t.Fatal(err)
		}
		outcome = r.apply(machine.EncodeChunks(r.clock, machine.AppendChunks(nil, chunks)))
		donor.do("db3 incr meanwhile")
	}
	r.seq = max(r.seq, donor.seq)
	return outcome
}

// reload stores the items of a key under another name, as a restore does.
func (r *replay) reload(key []byte) (outcome string) {
	keys := r.machine.Publish().Keyspace(r.rows, 0)
	header, _ := keys.Get(0, key)
	var loads []kv.Command
	kv.DumpFrom(keys, 0, key, header, nil, func(item [][]byte) bool {
		loads = append(loads, kv.LoadCommand(0, []byte("loaded"), header.DumpType(), header.ExpireAt, len(loads) == 0, [][][]byte{item}))
		return true
	})
	for _, load := range loads {
		r.seq++
		outcome = r.log(machine.Batch{Commands: []kv.Command{load}})
	}
	return outcome
}

// transaction commits the writes of a command, prepares them, or prepares them in parts.
func (r *replay) transaction(verb string, c kv.Command) (outcome string) {
	r.txn = txn.ID{Lane: shard.Lane{Origin: 2}, Seq: r.seq}
	view := r.machine.Publish()
	reply, writes := kv.Env{Version: view.Version(), Now: r.clock, InTx: true}.Exec(view.Keyspace(r.rows, 0), c)
	if len(writes) == 0 {
		r.t.Fatalf("%s writes nothing: %s", c.Name(), describeReply(reply))
	}
	inParts := verb != "exec" && verb != "prepare"
	var ops []txn.Op
	for _, w := range writes {
		key := kv.Key{DB: w.DB, Name: string(w.Key)}
		for size := len(w.Elements)/3 + 1; inParts && len(w.Elements) > size; {
			slice := w
			slice.Elements = w.Elements[:size]
			ops = append(ops, txn.Op{Key: key, Write: &slice, Until: r.until})
			w.Elements, w.Events, w.Value.ID = w.Elements[size:], nil, max(w.Value.ID, 1)
		}
		ops = append(ops, txn.Op{Key: key, Write: &w, Until: r.until})
	}
	switch verb {
	case "exec":
		return r.send(txn.Step{Kind: txn.Commit, Ops: ops})
	case "prepare":
		return r.send(txn.Step{Kind: txn.Prepare, Ops: ops})
	}
	parts := make([]txn.Step, len(ops))
	for i := range ops {
		parts[i] = txn.Step{Kind: txn.Prepare, Ops: ops[i : i+1], Part: i + 1}
	}
	if verb != "parts" {
		parts = link(verb, parts)
	}
	for _, part := range parts {
		outcome = r.send(part)
	}
	return outcome
}

func (r *replay) send(s txn.Step) string {
	s.ID, s.Stamp = r.txn, r.clock
	s.Owner = r.owner
	s.Receipts = r.receipts
	s.Covered = r.covered
	return r.applyBatches(machine.StepBatch(&s, false))
}

func (r *replay) apply(entry []byte) (outcome string) {
	r.last = entry
	r.sum.Write(entry)
	r.rows.before = map[string]storedRow{}
	res := r.machine.Step(r.rows, entry)
	for _, batch := range res.Replies {
		r.sum.Write(batch.Append(nil))
		outcome += batch.Code.String() + " "
		for _, reply := range batch.Replies {
			outcome += describeReply(reply) + " "
		}
	}
	for _, row := range slices.Sorted(maps.Keys(r.rows.before)) {
		value, exists := r.rows.Get([]byte(row))
		if old := r.rows.before[row]; exists != old.exists || !bytes.Equal(value, old.value) {
			fmt.Fprintf(r.sum, "%d %d %t %s%s", len(row), len(value), exists, row, value)
		}
	}
	return fmt.Sprintf("%s(%d rows)", outcome, len(r.rows.before))
}

func describeReply(p kv.Reply) string {
	if p.Kind == kv.Int {
		return fmt.Sprint(p.Int)
	}
	return fmt.Sprintf("%.24q", p.Data)
}
