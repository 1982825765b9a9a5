//go:build e2e

package e2e

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
	"shardkv/internal/tooling/testsize"
)

// dictLengths lie on both sides of the limits for packing, which are 512 and 1,024 bytes.
var dictLengths = []int{0, 1, 5, 9, 14, 22, 40, 100}

// patchedLength makes a key so large that restore points patch it.
const patchedLength = 5000

// dictModel has what the hashes and sets of one database should hold.
type dictModel struct {
	t        *testing.T
	selectDB string
	rnd      *rand.Rand
	dicts    []*modelDict
}

type modelDict struct {
	key               string
	add, remove, read string            // commands
	values            map[string]string // a set has empty ones
}

func newDictModel(t *testing.T, n *harness.Node, db int) *dictModel {
	m := &dictModel{t: t, selectDB: fmt.Sprint("SELECT ", db), rnd: rand.New(rand.NewPCG(6, 7))}
	writes := []string{m.selectDB}
	for i, length := range append(slices.Repeat(dictLengths, testsize.Pick(1, 5)), patchedLength) {
		hash := &modelDict{fmt.Sprint("hash", i), "HSET", "HDEL", "HGETALL", map[string]string{}}
		set := &modelDict{fmt.Sprint("set", i), "SADD", "SREM", "SMEMBERS", map[string]string{}}
		m.dicts = append(m.dicts, hash, set)
		writes = slices.Concat(writes, hash.resize(m.rnd, length), set.resize(m.rnd, length))
	}
	repliesTo(t, n, writes...)
	return m
}

// change gives each small key another length, and replaces a few elements of the large ones.
func (m *dictModel) change(n *harness.Node) {
	writes := []string{m.selectDB}
	for _, d := range m.dicts {
		length := dictLengths[m.rnd.IntN(len(dictLengths))]
		if len(d.values) == patchedLength {
			length = patchedLength
			writes = append(writes, d.resize(m.rnd, length-10)...)
		} else if len(d.values) > 0 && m.rnd.IntN(3) == 0 { // Only a collection that is written anew gets packed.
			writes = append(writes, "COPY "+d.key+" copy", "RENAME copy "+d.key)
		}
		writes = append(writes, d.resize(m.rnd, length)...)
	}
	repliesTo(m.t, n, writes...)
}

// resize returns the commands that bring d to a length. They also write an element that it has.
func (d *modelDict) resize(rnd *rand.Rand, length int) (writes []string) {
	names := slices.Sorted(maps.Keys(d.values))
	kept := min(length, len(names))
	for _, name := range names[kept:] {
		delete(d.values, name)
	}
	if kept < len(names) {
		writes = append(writes, d.remove+" "+d.key+" "+strings.Join(names[kept:], " "))
	}
	if length == 0 {
		return writes
	}
	written := names[:min(1, kept)]
	for range length - kept {
		written = append(written, fmt.Sprintf("%024d", rnd.Uint64()))
	}
	words := []string{d.add, d.key}
	for _, name := range written {
		d.values[name] = ""
		words = append(words, name)
		if d.add == "HSET" {
			d.values[name] = fmt.Sprint(rnd.Uint32())
			words = append(words, d.values[name])
		}
	}
	return append(writes, strings.Join(words, " "))
}

// check returns a check that a node has exactly what the model has now.
func (m *dictModel) check() func(*harness.Node) {
	reads := []string{m.selectDB, "DBSIZE"}
	var want []map[string]string
	var keys int64
	for _, d := range m.dicts {
		reads = append(reads, d.read+" "+d.key)
		want = append(want, maps.Clone(d.values))
		keys += int64(min(1, len(d.values)))
	}
	return func(n *harness.Node) {
		m.t.Helper()
		replies := repliesTo(m.t, n, reads...)
		if replies[1] != keys {
			m.t.Fatalf("%s has %v hashes and sets, want %d", n.Name, replies[1], keys)
		}
		for i, d := range m.dicts {
			width := 1
			if d.add == "HSET" {
				width = 2
			}
			words := replies[2+i].([]any)
			got := map[string]string{}
			for element := range slices.Chunk(words, width) {
				got[element[0].(string)] = fmt.Sprint(element[1:]...)
			}
			if len(words) != width*len(got) || !maps.Equal(got, want[i]) {
				m.t.Fatalf("%s at %s: %.300s, want %.300s", d.key, n.Name, fmt.Sprint(got), fmt.Sprint(want[i]))
			}
		}
	}
}
