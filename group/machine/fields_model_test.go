package machine_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/version"
)

// fieldShard is a movingShard at cluster version 4, whose replies the test judges itself.
type fieldShard struct{ *movingShard }

func newFieldShard(t *testing.T) fieldShard {
	s := newMovingShard(t)
	for _, g := range s.groups {
		g.step(machine.EncodeUpgrade(s.clock, version.V4))
	}
	return fieldShard{s}
}

func (s fieldShard) parse(line string) kv.Command {
	c, err := kv.Parse(bytes.Fields([]byte(line)))
	if err != nil {
		s.t.Fatalf("%.80s: %v", line, err)
	}
	return c
}

func (s fieldShard) log(c kv.Command) kv.Reply {
	s.seq++
	reply := s.groups[0].execute(1, s.seq, s.clock, c).Replies[0].Replies[0]
	if reply.Kind == kv.Error {
		s.t.Fatalf("%s %.40q: %s", c.Name(), c.Args[0], reply.Data)
	}
	return reply
}

func (s fieldShard) run(format string, args ...any) kv.Reply {
	return s.log(s.parse(fmt.Sprintf(format, args...)))
}

func (s fieldShard) want(want any, format string, args ...any) {
	s.t.Helper()
	if got := showReply(s.run(format, args...)); got != fmt.Sprint(want) {
		s.t.Fatalf("at %d, %.80s answers %s, want %v", s.clock, fmt.Sprintf(format, args...), got, want)
	}
}

func (s fieldShard) keyspace() kv.View {
	return s.groups[0].machine.Publish().Keyspace(s.groups[0].rows, 0)
}

type modelField struct {
	value  int
	expiry int64 // -1 = none
}

// fieldModel holds the hash h beside a map, from which fields are deleted on time.
type fieldModel struct {
	fieldShard
	random *rand.Rand
	names  int
	fields map[string]modelField
}

func (m *fieldModel) advance(ms int64) {
	m.clock += ms
	maps.DeleteFunc(m.fields, func(_ string, f modelField) bool { return f.expiry > 0 && f.expiry <= m.clock })
}

func (m *fieldModel) name() string {
	n := m.random.IntN(m.names)
	if n%50 == 1 {
		return fmt.Sprintf("%0200d", n)
	}
	return strconv.Itoa(n)
}

// write sends a random command.
func (m *fieldModel) write() {
	name, value, ttl := m.name(), m.random.IntN(100), m.random.Int64N(60)
	old, exists := m.fields[name]
	ifExists := func(then, otherwise any) any {
		if exists {
			return then
		}
		return otherwise
	}
	if !exists {
		old.expiry = -1
	}
	switch m.random.IntN(12) {
	case 0:
		m.want(ifExists(0, 1), "HSET h %s %d", name, value)
		m.fields[name] = modelField{value, -1}
	case 1:
		m.want(old.value+value, "HINCRBY h %s %d", name, value)
		m.fields[name] = modelField{old.value + value, old.expiry}
	case 2:
		m.want(ifExists(1, 0), "HDEL h %s", name)
		delete(m.fields, name)
	case 3:
		m.want([]any{ifExists(old.value, "(nil)")}, "HGETDEL h FIELDS 1 %s", name)
		delete(m.fields, name)
	case 4:
		m.want([]any{ifExists(old.value, "(nil)")}, "HGETEX h PERSIST FIELDS 1 %s", name)
		if exists {
			m.fields[name] = modelField{old.value, -1}
		}
	case 5, 6:
		m.want([]any{ifExists(2-min(ttl, 1), -2)}, "HPEXPIRE h %d FIELDS 1 %s", ttl, name)
		if exists {
			m.fields[name] = modelField{old.value, m.clock + ttl}
		}
	case 7:
		m.want(ifExists(0, 1), "HSETEX h FNX PX %d FIELDS 1 %s %d", ttl, name, value)
		if !exists {
			m.fields[name] = modelField{value, m.clock + ttl}
		}
	case 8:
		m.want([]any{ifExists(old.expiry, -2)}, "HPEXPIRETIME h FIELDS 1 %s", name)
	default:
		var pairs []string
		for range 1 + m.random.IntN(m.names/3) {
			name := m.name()
			pairs = append(pairs, name, strconv.Itoa(value))
			m.fields[name] = modelField{value, m.clock + ttl}
		}
		m.want(1, "HSETEX h PX %d FIELDS %d %s", ttl, len(pairs)/2, strings.Join(pairs, " "))
	}
	m.advance(0)
}

// disturb does something that no client may notice.
func (m *fieldModel) disturb() {
	header, stored := m.keyspace().Get(0, []byte("h"))
	switch n := m.random.IntN(40); {
	case n < 3:
		m.tick()
	case n == 3 && len(m.fields) > 0:
		m.run("RENAME h other")
		m.run("RENAME other h")
	case n == 4 && stored:
		load := kv.LoadCommand(0, []byte("h"), kv.Hash, 0, true, nil)
		kv.DumpFrom(m.keyspace(), 0, []byte("h"), header, nil, func(item [][]byte) bool {
			load.Args = append(load.Args, kv.AppendItem(nil, item))
			return true
		})
		m.log(load)
	case n == 5:
		g := m.groups[0]
		var err error
		if g.machine, err = machine.Load(g.config, g.rows); err != nil {
			m.t.Fatal(err)
		}
	}
}

// wantPairs checks that a reply has n fields of the model, with their values.
func (m *fieldModel) wantPairs(what string, items []kv.Reply, n int, distinct bool) {
	seen := map[string]bool{}
	for pair := range slices.Chunk(items, 2) {
		name := string(pair[0].Data)
		f, exists := m.fields[name]
		if !exists || string(pair[1].Data) != strconv.Itoa(f.value) || distinct && seen[name] {
			m.t.Fatalf("at %d, %s has %s = %s, and the model %v", m.clock, what, name, pair[1].Data, f)
		}
		seen[name] = true
	}
	if len(items) != 2*n {
		m.t.Fatalf("at %d, %s has %d items, want %d fields", m.clock, what, len(items), n)
	}
}

func (m *fieldModel) check() {
	n := len(m.fields)
	m.want(n, "HLEN h")
	m.want(min(n, 1), "EXISTS h")
	m.wantPairs("HGETALL", m.run("HGETALL h").Items, n, true)
	m.wantPairs("HRANDFIELD", m.run("HRANDFIELD h 3 WITHVALUES").Items, min(n, 3), true)
	m.wantPairs("HRANDFIELD with repeats", m.run("HRANDFIELD h -4 WITHVALUES").Items, 4*min(n, 1), false)
	var scanned, paged []kv.Reply
	for cursor := "00"; cursor != "0"; {
		page := m.run("HSCAN h %s COUNT 90", cursor).Items
		cursor, scanned = string(page[0].Data), append(scanned, page[1].Items...)
	}
	m.wantPairs("HSCAN", scanned, n, true)
	for page := range kv.Pages(m.keyspace(), m.parse("HRANDFIELD h 9999 WITHVALUES"), m.clock) {
		paged = append(paged, page.Items...)
	}
	m.wantPairs("a reply in pages", paged, n, true)
	if header, ok := m.keyspace().Get(0, []byte("h")); ok && kv.IsTorn(m.keyspace(), 0, []byte("h"), header) {
		m.t.Fatalf("at %d the key is torn", m.clock)
	}
}

// Ticks are rare here, so most commands meet expired fields that are still stored.
func TestFieldsExpireAsInAModel(t *testing.T) {
	for seed, names := range []int{3, 3, 3, 6, 6, 30, 30, 400} {
		if !testsize.Long() && seed%3 != 0 {
			continue
		}
		m := fieldModel{newFieldShard(t), rand.New(rand.NewPCG(uint64(seed), 0)), names, map[string]modelField{}}
		for i := range 300 {
			m.write()
			m.advance(m.random.Int64N(1 + m.random.Int64N(12)))
			if i%25 == 0 {
				m.advance(40)
			}
			m.disturb()
			if i%100 == 99 {
				m.move(func() { m.tick() })
			}
			m.check()
		}
		for name := range m.fields {
			m.run("HPEXPIRE h 9000 NX FIELDS 1 %s", name)
		}
		for m.advance(9000); m.tick(); {
		}
		if n := m.rows("dkegx"); n != 0 {
			t.Fatalf("seed %d: %d rows outlive their fields", seed, n)
		}
	}
}
