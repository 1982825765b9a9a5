package machine_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/changes"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// meteredKeys counts the element rows that are read.
type meteredKeys struct {
	kv.View
	rows int
}

func (v *meteredKeys) Element(db uint8, key []byte, header kv.Value, sub []byte) ([]byte, bool) {
	v.rows++
	return v.View.Element(db, key, header, sub)
}

func (v *meteredKeys) Elements(db uint8, key []byte, header kv.Value, r kv.Range, fn func(sub, value []byte) bool) {
	v.View.Elements(db, key, header, r, func(sub, value []byte) bool {
		v.rows++
		return fn(sub, value)
	})
}

func TestExpiredFieldsAreNotReadAndGoInSteps(t *testing.T) {
	s := newFieldShard(t)
	var pairs strings.Builder
	for i := range 4000 {
		fmt.Fprint(&pairs, " ", i, " v")
	}
	s.run("HSETEX h PX 10 FIELDS 4000 %s", &pairs)
	s.run("HSETEX h PX 9000 FIELDS 1 later v")
	s.run("HSET h stays v")
	s.clock += 10
	for line, want := range map[string]string{
		"HLEN h": "2", "HKEYS h": "[later stays]", "HRANDFIELD h 5": "[later stays]", "HSCAN h 0 NOVALUES": "[0 [later stays]]",
		"HRANDFIELD h": "later stays", "HSET h 7 v": "1", "HSETEX h EX 1 FIELDS 1 7 v": "1", "HDEL h 7 later stays": "2",
	} {
		keys := &meteredKeys{View: s.keyspace()}
		reply, _ := kv.Exec(keys, s.parse(line), s.clock)
		if got := showReply(reply); got != want && (reply.Kind != kv.Bulk || !strings.Contains(want, got)) || keys.rows > 600 {
			t.Errorf("%s answers %s after %d rows, want %s", line, got, keys.rows, want)
		}
	}
	ticks := 1
	for ; s.tick(); ticks++ {
	}
	if ticks != 4 || s.rows("e") != 3 {
		t.Errorf("%d Ticks leave %d rows", ticks, s.rows("e"))
	}
	s.run("HPERSIST h FIELDS 1 later")
	if header, _ := s.keyspace().Get(0, []byte("h")); header.Layout != nil || s.rows("e") != 2 {
		t.Errorf("a hash without times has the header %+v and %d rows", header, s.rows("e"))
	}
}

func TestEventsOfExpiredFields(t *testing.T) {
	s := newFieldShard(t)
	var events []string
	s.groups[0].machine.OnChange(func(r changes.Record) {
		if r.Kind == changes.Event {
			events = append(events, kv.Event(r.Event).String())
		} else {
			events = append(events, "*") // it invalidates the caches of clients
		}
	})
	for _, c := range []struct{ line, want string }{ // 10 ms apart
		{"HSETEX h PX 30 FIELDS 3 a 1 b 2 c 3", "hset hexpire *"},
		{"HPEXPIRE h 10 FIELDS 2 a b", "hexpire *"},
		{"tick", "hexpired *"},
		{"tick", "* hexpired del"},
		{"HSETEX h PX 10 FIELDS 1 a 1", "hset hexpire *"},
		{"HSET h b 1", "hexpired del hset *"},
		{"HSETEX h PX 10 FIELDS 2 a 1 c 1", "hset hexpire *"},
		{"HINCRBY h a 1", "hexpired hincrby *"},
		{"HDEL h a b", "hdel del *"},
		{"HSETEX h PX 20 FIELDS 1 a 1", "hset hexpire *"},
		{"PEXPIRE h 5", "expire *"},
		{"tick", "* expired"},
	} {
		events = nil
		if c.line == "tick" {
			s.tick()
		} else {
			s.run("%s", c.line)
		}
		if got := strings.Join(events, " "); got != c.want {
			t.Errorf("%s at %d: %q, want %q", c.line, s.clock, got, c.want)
		}
		s.clock += 10
	}
}

// fieldCluster is the txn.Cluster of a fieldShard. Its leader's clock is ahead of the log.
type fieldCluster struct{ fieldShard }

func (fieldCluster) Keys() shard.Map          { return shard.Map{Shards: 1} }
func (fieldCluster) Version() version.Cluster { return version.V4 }
func (fieldCluster) Group(shard.ID) shard.GID { return 1 }

func (c fieldCluster) Query(queries []txn.Query) (answers []txn.Answer, err error) {
	for _, q := range queries {
		answers = append(answers, c.groups[0].machine.Publish().Query(c.groups[0].rows, &q, c.clock+50))
	}
	return answers, nil
}

func (c fieldCluster) Send(steps []txn.Step) (errs []error) {
	for _, step := range steps {
		res := c.groups[0].step(machine.EncodeBatches(c.clock, [][]byte{machine.StepBatch(&step, false).Append(nil)}))
		_, err := res.Replies[0].StepOutcome(false)
		errs = append(errs, err)
	}
	return errs
}

func newFieldCluster(t *testing.T) fieldCluster {
	s := newFieldShard(t)
	s.run("HSETEX h PX 10 FIELDS 1 soon v")
	s.run("HSETEX h PX 9000 FIELDS 1 later v")
	return fieldCluster{s}
}

// If this fails, a transaction revives a field, or cannot commit while other fields expire.
func TestFieldExpiresDuringATransaction(t *testing.T) {
	for name, want := range map[string]error{"soon": txn.ErrConflict, "later": nil} {
		c := newFieldCluster(t)
		a := txn.Begin(c, txn.Owner{Origin: 9}, txn.Plan{}, nil)
		res := a.Run(nil, func(tx *txn.Tx) (kv.Reply, error) { return tx.Exec(c.parse("HPERSIST h FIELDS 1 " + name)) })
		c.clock += 10
		c.groups[0].step(txn.Reserved{kv.Hash48([]byte("h"))}.Append(machine.EncodeTick(c.clock)))
		err := a.Commit(txn.ID{Seq: 1})
		if showReply(res.Reply) != "[1]" || !errors.Is(err, want) {
			t.Errorf("%s: %s and %v, want %v", name, showReply(res.Reply), err, want)
		}
		c.want("[later]", "HKEYS h")
		c.clock += 100
		c.tick()
		if header, _ := c.keyspace().Get(0, []byte("h")); header.Len != 1 {
			t.Errorf("%s: %d fields are stored after the reservation", name, header.Len)
		}
	}
}

func TestReadersWaitForAnIntentThatSawAnExpiredField(t *testing.T) {
	c := newFieldCluster(t)
	c.Send([]txn.Step{{Kind: txn.Prepare, ID: txn.ID{Seq: 1}, Ops: []txn.Op{{Key: kv.Key{Name: "h"}, Until: c.clock + 10}}}})
	for _, want := range []machine.Code{machine.OK, machine.Locked} {
		c.tick()
		code, _ := c.groups[0].machine.Publish().Read(c.groups[0].rows, 0, c.parse("HGET h soon"))
		if code != want || c.rows("e") != 4 {
			t.Errorf("at %d: %v with %d rows, want %v", c.clock, code, c.rows("e"), want)
		}
		c.clock += 10
	}
}

func TestFieldTimesNeedVersion4AndARightClock(t *testing.T) {
	s := newFieldShard(t)
	load := kv.LoadCommand(0, []byte("h"), kv.Hash, 0, true, [][][]byte{{[]byte("f"), nil, nil, []byte("5000")}})
	reply, _ := kv.Env{Version: version.V3}.Exec(s.keyspace(), load)
	if string(reply.Data) != kv.TextBadItem {
		t.Errorf("version 3 answers a load with %s", reply.Data)
	}
	ahead := kv.Clocks{Wall: 1000, Log: 9000}
	for _, c := range []kv.Command{load, s.parse("HEXPIREAT h 5 FIELDS 1 f"), s.parse("HGETEX h EXAT 5 FIELDS 1 f"), s.parse("HSETEX h PXAT 5000 FIELDS 1 f v")} {
		if c.Version() != version.V4 || !ahead.Refuses(c) {
			t.Errorf("%s needs version %d; refused while log time is ahead: %v", c.Name(), c.Version(), ahead.Refuses(c))
		}
	}
	if ahead.Refuses(s.parse("HSETEX h PX 5000 FIELDS 1 f v")) {
		t.Error("a relative time is refused")
	}
}
