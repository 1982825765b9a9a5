package machine_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/sim"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// skewedCluster is a txn.Cluster of two groups, each with one shard and its own clock. No Tick
// runs, so expired fields stay stored. The key b is in group 0, and the key a in group 1.
type skewedCluster struct {
	t      *testing.T
	groups [2]*group
	clocks [2]int64
	plan   txn.Plan
	seq    uint64
}

func newSkewedCluster(t *testing.T) *skewedCluster {
	if shard.Of([]byte("b"), 2) != 0 || shard.Of([]byte("a"), 2) != 1 {
		t.Fatal("the keys are in other shards")
	}
	c := &skewedCluster{t: t, clocks: [2]int64{1000, 1000}}
	config := shard.Empty(2)
	config.Num, config.Owners[0], config.Owners[1] = 1, 1, 2
	config.Groups[1], config.Groups[2] = shard.Group{Epoch: 1}, shard.Group{Epoch: 1}
	for i := range c.groups {
		own := machine.Config{GID: shard.GID(i + 1), Epoch: 1, Base: shard.Empty(2)}
		c.groups[i] = &group{own, &sim.Rows{}, machine.New(own)}
		c.groups[i].step(machine.EncodeConfigs(1000, config))
		c.groups[i].step(machine.EncodeUpgrade(1000, version.Floor))
	}
	return c
}

func (*skewedCluster) Keys() shard.Map            { return shard.Map{Shards: 2} }
func (*skewedCluster) Version() version.Cluster   { return version.Floor }
func (*skewedCluster) Group(s shard.ID) shard.GID { return shard.GID(s + 1) }

func (c *skewedCluster) Query(queries []txn.Query) (answers []txn.Answer, err error) {
	for _, q := range queries {
		g := c.groups[q.Ops[0].Shard(shard.Map{Shards: 2})]
		a := g.machine.Publish().Query(g.rows, &q, 0)
		a.Wall = c.clocks[0]
		answers = append(answers, a)
	}
	return answers, nil
}

func (c *skewedCluster) Send(steps []txn.Step) (errs []error) {
	for _, s := range steps {
		entry := machine.EncodeBatches(c.clocks[s.Shard], [][]byte{machine.StepBatch(&s, false).Append(nil)})
		_, err := c.groups[s.Shard].step(entry).Replies[0].StepOutcome(false)
		errs = append(errs, err)
	}
	return errs
}

func (c *skewedCluster) advance(group int, ms int64) {
	c.clocks[group] += ms
	c.groups[group].step(machine.EncodeBatches(c.clocks[group], nil))
}

func (c *skewedCluster) begin() *txn.Attempt {
	c.seq++
	return txn.Begin(c, txn.Owner{Origin: 9, Num: c.seq}, c.plan, nil)
}

// start runs a command up to its commit.
func (c *skewedCluster) start(line string, watches ...txn.Watch) (*txn.Attempt, kv.Reply) {
	cmd := mustParse(c.t, line)
	a := c.begin()
	res := a.Run(watches, func(tx *txn.Tx) (kv.Reply, error) { return tx.Exec(cmd) })
	if res.Err != nil || res.Reply.Kind == kv.Error {
		c.t.Fatalf("%.40s: %v %s", line, res.Err, res.Reply.Data)
	}
	return a, res.Reply
}

func (c *skewedCluster) commit(a *txn.Attempt, want error) {
	c.t.Helper()
	c.seq++
	err := a.Commit(txn.ID{Lane: shard.Lane{Origin: c.seq}, Seq: 1})
	for _, task := range a.Finish() {
		err = errors.Join(err, task(c))
	}
	if !errors.Is(err, want) {
		c.t.Fatalf("the commit returns %v, want %v", err, want)
	}
}

func (c *skewedCluster) run(line string) string {
	a, reply := c.start(line)
	c.commit(a, nil)
	return showReply(reply)
}

// fill gives the hash b many fields for 10 ms, a lease for 20 ms and a field that stays.
func (c *skewedCluster) fill(many int) {
	var pairs strings.Builder
	for i := range many {
		fmt.Fprint(&pairs, " ", i, " v")
	}
	c.run(fmt.Sprint("HSETEX b PX 10 FIELDS ", many, pairs.String()))
	c.run("HSETEX b PX 20 FIELDS 1 lease v")
	c.run("HSET b stays v")
}

func TestWatchSeesAFieldExpire(t *testing.T) {
	for name, test := range map[string]struct {
		watch, exec, commit int64 // ms
		aborts              bool
		err                 error
	}{
		"not yet":                    {0, 9, 9, false, nil},
		"before EXEC":                {0, 10, 10, true, nil},
		"before the commit":          {0, 9, 10, false, txn.ErrConflict},
		"before WATCH":               {10, 19, 19, false, nil},
		"all before WATCH":           {20, 30, 40, false, nil},
		"the next before EXEC":       {10, 20, 20, true, nil},
		"the next before the commit": {10, 19, 20, false, txn.ErrConflict},
	} {
		t.Run(name, func(t *testing.T) {
			c := newSkewedCluster(t)
			c.fill(100)
			c.advance(0, test.watch)
			var watch txn.Watch
			a := c.begin()
			a.Run(nil, func(tx *txn.Tx) (kv.Reply, error) {
				watch = tx.Watch(kv.Key{Name: "b"})
				return kv.Reply{}, nil
			})
			c.commit(a, nil)
			if _, ok := txn.Divide(c, nil, []txn.Watch{watch}); ok {
				t.Error("a step would miss the expiry of a watched field")
			}
			c.advance(0, test.exec-test.watch)
			a, reply := c.start("SET a v", watch)
			if aborts := reply.Kind == kv.NilArray; aborts != test.aborts {
				t.Errorf("EXEC aborts: %v", aborts)
			}
			c.advance(0, test.commit-test.exec)
			c.commit(a, test.err)
		})
	}
}

func TestExpiredFieldsStayOutOfACopy(t *testing.T) {
	for _, line := range []string{"COPY b a", "RENAME b a", "RENAMENX b a"} {
		for _, many := range []int{1, 1000} { // the larger hash is copied in parts
			c := newSkewedCluster(t)
			c.fill(many)
			c.advance(0, 10)
			c.plan.PartWeight = 16 << 10
			c.run(line)
			got := c.run("HLEN a") + c.run("HKEYS a") + c.run("HPEXPIRETIME a FIELDS 2 0 lease")
			if got != "2[lease stays][-2 1020]" {
				t.Errorf("%s with %d expired fields leaves %.60s", line, many, got)
			}
		}
	}
}

func TestFieldExpiresDuringACopy(t *testing.T) {
	for name, test := range map[string]struct {
		conflicts int
		lag       int64
	}{
		"first attempt":              {0, 0},
		"late attempt, target lags":  {9, 5},
		"late attempt, clocks agree": {9, 0},
	} {
		t.Run(name, func(t *testing.T) {
			c := newSkewedCluster(t)
			c.fill(100)
			c.advance(0, 10)
			c.advance(1, 10-test.lag)
			c.plan.Conflicts = test.conflicts
			a, _ := c.start("RENAME b a")
			c.advance(0, 10)
			c.advance(1, 10)
			c.commit(a, txn.ErrConflict)
			if c.run("HEXISTS a lease") != "0" {
				t.Error("the field has returned")
			}
		})
	}
}

func TestFieldExpiresAfterItWasCounted(t *testing.T) {
	for _, line := range []string{"HLEN b", "HGETALL b", "HKEYS b", "HVALS b", "HSCAN b 0", "HRANDFIELD b 5", "DUMP b"} {
		for passed, want := range map[int64]error{9: nil, 10: txn.ErrConflict} {
			c := newSkewedCluster(t)
			c.fill(1)
			c.advance(0, 10)
			a, _ := c.start(line)
			c.advance(0, passed)
			c.commit(a, want)
		}
	}
}

func TestReadersWaitForAFieldUnderAPattern(t *testing.T) {
	c := newSkewedCluster(t)
	c.fill(1)
	g := c.groups[0]
	g.step(machine.EncodeUpgrade(1000, version.CheckedWalks))
	hold := txn.Step{Kind: txn.Prepare, ID: txn.ID{Seq: 1}, Stamp: 1000, Owner: txn.Owner{Num: 1}, Part: 1, Link: txn.PatternHold, Ops: []txn.Op{{Key: kv.Key{Name: "*"}}}}
	if err := c.Send([]txn.Step{hold})[0]; err != nil {
		t.Fatal(err)
	}
	for _, want := range []machine.Code{machine.OK, machine.Locked} {
		c.advance(0, 5)
		if code, _ := g.machine.Publish().Read(g.rows, 0, mustParse(t, "HGET b 0")); code != want {
			t.Errorf("at %d: %v", c.clocks[0], code)
		}
	}
}

func TestHeldFieldsOutlastTheirTime(t *testing.T) {
	for _, recovered := range []bool{false, true} {
		c := newSkewedCluster(t)
		c.run("HSETEX a PX 100 FIELDS 1 f v")
		c.run("HSET a g v")
		c.plan = txn.Plan{Lease: 500, HoldID: txn.ID{Lane: shard.Lane{Origin: 9, Num: 9}, Seq: 1}}
		a, _ := c.start("HPERSIST a FIELDS 1 f")
		g := c.groups[1]
		read := func() (machine.Code, kv.Reply) { return g.machine.Publish().Read(g.rows, 1, mustParse(t, "HGET a f")) }
		if code, reply := read(); code != machine.OK || string(reply.Data) != "v" {
			t.Fatalf("before its time: %v %q", code, reply.Data)
		}
		c.advance(1, 200)
		if code, _ := read(); code != machine.Locked {
			t.Fatalf("a reader sees the field expire, and may see it again: %v", code)
		}
		var want error
		if recovered {
			want = txn.ErrConflict
			if err := txn.Recover(c, g.machine.Publish().Transactions().All()[0]); err != nil {
				t.Fatal(err)
			}
		}
		c.commit(a, want)
		if code, reply := read(); code != machine.OK || (reply.Kind == kv.Nil) != recovered {
			t.Errorf("recovered %v: %v %q", recovered, code, reply.Data)
		}
	}
}

func TestReadersWaitForAFieldThatAStepHasRead(t *testing.T) {
	c := newSkewedCluster(t)
	c.fill(1)
	b, _ := txn.Divide(c, []kv.Command{mustParse(t, "HGET b 0"), mustParse(t, "SET a v")}, nil)
	if err := txn.NewSharedCommit(txn.ID{Seq: 1}, 2, b).Prepare(c); err != nil {
		t.Fatal(err)
	}
	g := c.groups[0]
	for _, want := range []machine.Code{machine.OK, machine.Locked} {
		c.advance(0, 5)
		if code, _ := g.machine.Publish().Read(g.rows, 0, mustParse(t, "HGET b 0")); code != want {
			t.Errorf("at %d: %v", c.clocks[0], code)
		}
	}
}

func mustParse(t *testing.T, line string) kv.Command {
	cmd, err := kv.Parse(bytes.Fields([]byte(line)))
	if err != nil {
		t.Fatal(err)
	}
	return cmd
}
