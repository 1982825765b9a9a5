package backup

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/sim"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// replica is a group that serves the cluster's only shard.
type replica struct {
	t    testing.TB
	m    *machine.Machine
	rows sim.Rows
	seq  uint64
	now  int64
}

var onlyShard = Source{Shards: []shard.ID{0}}

func newReplica(t testing.TB) *replica {
	r := &replica{t: t, now: 1000, m: machine.New(machine.Config{GID: 1, Epoch: 1, Base: shard.Empty(1)})}
	r.m.Step(&r.rows, machine.EncodeUpgrade(r.now, version.V2))
	r.m.Step(&r.rows, machine.EncodeConfigs(r.now, shard.Config{Num: 1, Owners: []shard.GID{1}, Groups: map[shard.GID]shard.Group{1: {Epoch: 1}}}))
	return r
}

func (r *replica) apply(b machine.Batch) {
	r.seq++
	b.Seq, b.Stamp = r.seq, r.now
	reply := r.m.Step(&r.rows, machine.EncodeBatches(r.now, [][]byte{b.Append(nil)})).Replies[0]
	if reply.Code != machine.OK || len(reply.Replies) > 0 && reply.Replies[0].Kind == kv.Error {
		r.t.Fatalf("batch %d: %+v", r.seq, reply)
	}
}

func (r *replica) parse(db uint8, line string) kv.Command {
	cmd, err := kv.Parse(bytes.Split([]byte(line), []byte(" ")))
	if err != nil {
		r.t.Fatal(err)
	}
	cmd.DB = db
	return cmd
}

func (r *replica) do(db uint8, lines ...string) {
	for _, line := range lines {
		r.apply(machine.Batch{Commands: []kv.Command{r.parse(db, line)}})
	}
}

func (r *replica) export(src Source, limit int) (all []byte) {
	for at := (Cursor{}); !at.Done(src); {
		page, err := ReadPage(Export(r.m.Publish(), &r.rows, src, at, limit).Append(nil))
		if err != nil || len(page.Torn) > 0 {
			r.t.Fatal(err, page.Torn)
		}
		at = page.Cursor
		all = append(all, page.Records...)
	}
	return all
}

func (r *replica) load(records []byte) {
	err := EachRecord(records, func(rec Record) error {
		cmd, err := rec.Command()
		r.apply(machine.Batch{Commands: []kv.Command{cmd}})
		return err
	})
	if err != nil {
		r.t.Fatal(err)
	}
}

func TestExportAndRepeatedLoad(t *testing.T) {
	src, dst := newReplica(t), newReplica(t)
	var numbers strings.Builder
	for i := range 2*recordItems + 2 {
		fmt.Fprint(&numbers, " ", i)
	}
	src.do(0, "SET  empty-key", "SET empty-value ", "SET \xff binary", "SETRANGE large 999999 x", "SET expired x PXAT 1500", "RPUSH l"+numbers.String(), "LPOP l 2")
	src.do(3, "HSET h"+numbers.String(), "SADD s"+numbers.String(), "ZADD z"+numbers.String(), "PEXPIREAT h 9000")
	src.now = 2000
	src.do(15, "XADD x 1 a b", "XADD x 2 c d", "XGROUP CREATE x g 0", "XREADGROUP GROUP g c STREAMS x >", "XDEL x 1", "XGROUP CREATE  g $ MKSTREAM")
	want := src.export(onlyShard, PageBytes)
	if keys, err := CountKeys(want); keys != 10 || err != nil {
		t.Fatalf("%d keys, %v", keys, err)
	}
	if !bytes.Equal(src.export(onlyShard, 1), want) {
		t.Fatal("the records depend on the size of a page")
	}
	dst.now = src.now
	for round := range 2 {
		if dst.load(want); !bytes.Equal(dst.export(onlyShard, PageBytes), want) {
			t.Fatalf("load %d gives other records", round)
		}
		for line, db := range map[string]uint8{"LLEN l": 0, "HGETALL h": 3, "SCARD s": 3, "ZRANK z 2001": 3, "XINFO STREAM x FULL": 15} {
			_, a := src.m.Publish().Read(&src.rows, 0, src.parse(db, line))
			_, b := dst.m.Publish().Read(&dst.rows, 0, src.parse(db, line))
			if !bytes.Equal(a.Append(nil), b.Append(nil)) {
				t.Errorf("load %d: %s differs", round, line)
			}
		}
	}
}

// Backups outlive releases, so these bytes never change.
const goldenRecord = "\x02\x01h\x04hash\xa8\x46\x00\x01\x07\x03\x01f\x01v\x011"

func TestRecordFormat(t *testing.T) {
	r := newReplica(t)
	r.do(2, "HSET h f v", "PEXPIREAT h 9000")
	if got := r.export(onlyShard, 1); string(got) != goldenRecord {
		t.Fatalf("got %q, want %q", got, goldenRecord)
	}
}

func FuzzRecords(f *testing.F) {
	f.Add([]byte(goldenRecord))
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, err := CountKeys(data); err != nil {
			return
		}
		keys := kv.NewOverlay(nil)
		err := EachRecord(data, func(rec Record) error {
			if rec.Deleted || rec.Form != Plain {
				return nil
			}
			cmd, err := rec.Command()
			_, writes := kv.Exec(keys, cmd, 0)
			keys.Apply(writes)
			return err
		})
		if err != nil {
			t.Fatalf("checked records give no command: %v", err)
		}
	})
}

// partCounter counts the bytes that are looked up, which for parts are all that is read.
type partCounter struct {
	machine.Reader
	bytes int
}

func (c *partCounter) Get(row []byte) ([]byte, bool) {
	value, ok := c.Reader.Get(row)
	c.bytes += len(value)
	return value, ok
}

// If this fails, a backup during a large transaction is wrong, or each page rebuilds all its parts.
func TestExportDuringParts(t *testing.T) {
	const parts, each = 64, 100
	r, id := newReplica(t), txn.ID{Seq: 1 << 20}
	r.m.Step(&r.rows, machine.EncodeUpgrade(r.now, version.V3))
	r.do(0, "SET other v", "RPUSH l old")
	keys := kv.NewOverlay(r.m.Publish().Keyspace(&r.rows, 0))
	for _, line := range []string{"DEL l", "RPUSH l" + strings.Repeat(" element", parts*each)} {
		_, writes := kv.Exec(keys, r.parse(0, line), r.now)
		keys.Apply(writes)
	}
	send := func(s txn.Step) {
		s.ID, s.Stamp = id, r.now
		if p := r.m.Step(&r.rows, machine.EncodeBatches(r.now, [][]byte{machine.StepBatch(&s, false).Append(nil)})).Replies[0]; p.Code != machine.OK {
			t.Fatalf("step %d of part %d: %+v", s.Kind, s.Part, p)
		}
	}
	w, part := keys.Writes()[0], 0
	total := w.Size()
	for slice := range slices.Chunk(w.Elements, each) {
		w.Elements, part = slice, part+1
		send(txn.Step{Kind: txn.Prepare, Part: part, Ops: []txn.Op{{Key: kv.Key{Name: "l"}, Write: new(w)}}})
		w.Value.ID = 1
	}
	src := Source{Shards: onlyShard.Shards, Committed: []string{id.String()}}
	rows := &partCounter{Reader: &r.rows}
	if Export(r.m.Publish(), rows, src, Cursor{}, 1); rows.bytes > total/2 {
		t.Errorf("a page read %d of %d bytes", rows.bytes, total)
	}
	var exports [][]byte
	for applied := range part {
		if applied%40 == 0 {
			exports = append(exports, r.export(src, 10_000))
		}
		send(txn.Step{Kind: txn.Apply})
	}
	want := r.export(onlyShard, PageBytes)
	for i, got := range exports {
		dst := newReplica(t)
		if dst.load(got); len(want) < parts*each*len("element") || !bytes.Equal(dst.export(onlyShard, PageBytes), want) {
			t.Errorf("export %d has %d bytes, and other keys than the %d at the end", i, len(got), len(want))
		}
	}
}

func TestExportNamesTornKeys(t *testing.T) {
	r := newReplica(t)
	r.do(0, "SET whole x")
	r.do(3, "SADD a\nb 1 2")
	r.rows.DeletePrefix([]byte("e"))
	page, err := ReadPage(Export(r.m.Publish(), &r.rows, onlyShard, Cursor{}, PageBytes).Append(nil))
	if err != nil || !page.Done(onlyShard) || fmt.Sprint(page.Torn) != `["a\nb" in database 3]` {
		t.Errorf("%+v, %v", page, err)
	}
	newReplica(t).load(page.Records)
}
