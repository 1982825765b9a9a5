package machine_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// movingShard is one shard that two groups pass back and forth, beside a model without rows.
type movingShard struct {
	t        *testing.T
	groups   [2]*group
	model    *kv.Overlay
	num, seq uint64
	clock    int64
}

func newMovingShard(t *testing.T) *movingShard {
	s := &movingShard{t: t, groups: [2]*group{oneShard(1), oneShard(2)}, model: kv.NewOverlay(nil), num: 1, clock: 1000}
	for _, g := range s.groups {
		g.step(machine.EncodeConfigs(s.clock, oneShardConfig(1, 1)))
		g.step(machine.EncodeUpgrade(s.clock, version.V2))
	}
	return s
}

func (s *movingShard) do(db uint8, line string) {
	c, err := kv.Parse(bytes.Split([]byte(line), []byte(" ")))
	if err != nil {
		s.t.Fatalf("%s: %v", line, err)
	}
	c.DB, s.seq = db, s.seq+1
	got := s.groups[0].execute(1, s.seq, s.clock, c).Replies[0].Replies[0]
	want, writes := kv.Exec(s.model, c, s.clock)
	s.model.Apply(writes)
	if !bytes.Equal(got.Append(nil), want.Append(nil)) {
		s.t.Fatalf("%.80s in database %d answers %.200q, the model %.200q", line, db, got.Append(nil), want.Append(nil))
	}
}

// move hands the shard over in small chunks, and calls during while the donor serves.
func (s *movingShard) move(during func()) {
	donor, taker := s.groups[0], s.groups[1]
	s.num++
	for _, g := range s.groups {
		g.step(machine.EncodeConfigs(s.clock, oneShardConfig(s.num, taker.config.GID)))
	}
	for taker.machine.Publish().Shard(0).Status == migrate.Pulling {
		at := migrate.Place{Cursor: taker.machine.Pending()[0].Cursor}
		if entry := donor.machine.Publish().Prepare(donor.rows, []migrate.Place{at}, 300, migrate.Journal{ID: s.num, Limit: machine.JournalBytes}); entry != nil {
			donor.step(entry(s.clock))
		}
		taker.step(machine.EncodeChunks(s.clock, machine.AppendChunks(nil, donor.chunks(s.t, at, 300))))
		if donor.machine.Publish().Accepts(0) == machine.OK {
			during()
		}
	}
	lost := migrate.Lost{Num: s.num, Epoch: 1, Shards: []shard.ID{0}}
	donor.step(machine.EncodeDrop(s.clock, lost))
	taker.step(machine.EncodeServed(s.clock, lost))
	for _, prefix := range machine.Garbage(donor.rows, donor.machine.Publish()) {
		donor.rows.DeletePrefix(prefix)
	}
	s.groups = [2]*group{taker, donor}
}

func (s *movingShard) tick() bool { return s.groups[0].step(machine.EncodeTick(s.clock)).More }

func (s *movingShard) rows(kinds string) (n int) {
	for _, g := range s.groups {
		for _, row := range g.rows.All() {
			n += strings.Count(kinds, row.Key[:1])
		}
	}
	return n
}

func TestCollectionsSurviveMovesAndLeaveNoRows(t *testing.T) {
	forms := []string{
		"HSET K N N N N", "HDEL K N N", "HGETALL K", "SADD K" + strings.Repeat(" N", 30), "SREM K N N", "SMEMBERS K",
		"RPUSH K" + strings.Repeat(" N", 20), "LPOP K N", "LREM K 0 N", "LRANGE K 0 -1", "LMOVE K K LEFT RIGHT",
		"SET K N", "DEL K", "PEXPIRE K N", "PERSIST K", "RENAME K K", "MOVE K 7", "COPY K K DB 0 REPLACE", "TYPE K",
	}
	keys, dbs := []string{"a", "b", ""}, []uint8{0, 7}
	for seed := range testsize.Pick[uint64](5, 30) {
		s, random := newMovingShard(t), rand.New(rand.NewPCG(seed, 0))
		step := func() {
			words := strings.Fields(forms[random.IntN(len(forms))])
			for i, word := range words {
				switch word {
				case "K":
					words[i] = keys[random.IntN(len(keys))]
				case "N":
					words[i] = fmt.Sprint(random.IntN(50))
				}
			}
			s.clock += random.Int64N(5)
			s.do(dbs[random.IntN(2)], strings.Join(words, " "))
			switch g := s.groups[random.IntN(2)]; random.IntN(20) {
			case 0:
				g.step(machine.EncodeTick(s.clock))
			case 1:
				var err error
				if g.machine, err = machine.Load(g.config, g.rows); err != nil {
					t.Fatal(err)
				}
			}
		}
		for i := range 400 {
			if step(); i%50 == 49 {
				s.move(step)
			}
		}
		for i := range len(keys) * len(dbs) {
			s.do(dbs[i%2], "PEXPIRE "+keys[i/2]+" 10")
		}
		s.move(func() {})
		for s.clock += 100; s.tick(); {
		}
		if n := s.rows("dkegx"); n != 0 {
			t.Fatalf("seed %d: %d rows outlive their keys", seed, n)
		}
	}
}

func TestLargeCollectionIsDeletedInSteps(t *testing.T) {
	s := newMovingShard(t)
	s.do(0, "RPUSH q"+strings.Repeat(" x", 5000))
	s.do(0, "DEL q")
	s.do(0, "RPUSH q new")
	var left []int
	for more := true; more; more = s.tick() {
		left = append(left, s.rows("e"))
	}
	if got := fmt.Sprint(left, s.rows("eg")); got != "[5001 2953 905] 1" {
		t.Errorf("rows before each Tick, and after the last: %s", got)
	}
	s.do(0, "LRANGE q 0 -1")
}

func TestQueueLeavesItsTombstonesBehind(t *testing.T) {
	s := newMovingShard(t)
	s.do(0, "SADD q stays")
	for i := range 2000 {
		s.do(0, fmt.Sprint("SADD q ", i))
		s.do(0, fmt.Sprint("SREM q ", i))
	}
	s.do(0, "SMEMBERS q")
	g := s.groups[0]
	if v, _ := g.machine.Publish().Keyspace(g.rows, 0).Get(0, []byte("q")); v.Tombstones > 260 || v.ID < 2000/260 || s.rows("e") != 1 {
		t.Errorf("header %+v with %d rows", v, s.rows("e"))
	}
}

func TestCountCoversAllDatabases(t *testing.T) {
	s := newMovingShard(t)
	for i := range 310 {
		s.do(uint8(min(i/10, 2)*5), fmt.Sprintf("SET k%03d v", i))
	}
	var tally machine.Tally
	for g := s.groups[0]; tally.Fraction < 1; {
		g.machine.Publish().Count(g.rows, 0, &tally, 7, 1<<20)
	}
	if tally.Keys != 310 || tally.Bytes != 5*310 || tally.DBs[0].Keys != 10 || tally.DBs[5].Keys != 10 || tally.DBs[10].Keys != 290 {
		t.Errorf("%+v", tally)
	}
}
