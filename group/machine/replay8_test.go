package machine_test

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/standby"
	"shardkv/internal/version"
)

// Replicas of release 0.8.0 apply the same log, and a restart replays what that release
// logged. The expected sums are what it computes: never change them. With -v the test
// prints the replies.
func TestVersion8IsUnchanged(t *testing.T) { replayLogs(t, version.V8) }

// onceCommand gives a command a record, or changes the one that it has.
func (r *replay) onceCommand(verb, line string) (c kv.Command) {
	switch verb {
	case "waiting":
		c = r.command(line)
		c.Once.Waits = true
	case "shared":
		count, command := cutNumber(line)
		c = r.command(command)
		c.Once.Commands = int(count)
	default:
		id, rest, _ := strings.Cut(line, " ")
		number, command := cutNumber(rest)
		c = r.command(command)
		c.Once = &kv.Once{Key: []byte(id), Number: number, Checksum: kv.Hash48([]byte(command)), Window: 500}
	}
	return c
}

// roleCommand reads the present term, the next role, the time of its point, and the databases to empty.
func roleCommand(line string) kv.Command {
	term, line := cutNumber(line)
	name, line, _ := strings.Cut(line, " ")
	at, line := cutNumber(line)
	role := slices.Index([]string{"primary", "demoted", "standby", "promoting", "deposed"}, name)
	point := standby.Point{Number: 3, ID: "id", Time: int64(at), Cluster: "cluster"}
	change := standby.Change{Term: term, Next: standby.State{Role: standby.Role(role), Term: term + 2, Point: point}}
	for word := range strings.FieldsSeq(line) {
		db, _ := cutNumber(word)
		change.Empty.Add(uint8(db))
	}
	return change.Command()
}

// primary is a replica of another cluster.
type primary struct {
	*replay
	shipped map[string]savedKey
}

type savedKey struct {
	header kv.Value
	items  map[string][][]byte // by sort key
}

func (r *replay) doAtPrimary(line string) string {
	if r.primary == nil {
		r.primary = &primary{newReplay(r.t, r.pinned), map[string]savedKey{}}
	}
	r.primary.clock = r.clock
	return r.primary.do(line)
}

func (p *primary) save(key string) savedKey {
	keys := p.machine.Publish().Keyspace(p.rows, 0)
	header, found := keys.Get(0, []byte(key))
	saved := savedKey{header, map[string][][]byte{}}
	if !found {
		return saved
	}
	kv.DumpRowsFrom(keys, 0, []byte(key), header, nil, func(sub []byte, item [][]byte) bool {
		for _, part := range item {
			saved.items[string(sub)] = append(saved.items[string(sub)], bytes.Clone(part))
		}
		return true
	})
	return saved
}

// ship applies a key of the primary in a term, as a restore point would have it.
func (r *replay) ship(line string) (outcome string) {
	term, line := cutNumber(line)
	key, plain := strings.CutPrefix(line, "plain ")
	before := r.primary.shipped[key]
	now := r.primary.save(key)
	r.primary.shipped[key] = now
	if plain {
		delete(r.primary.shipped, key)
	}

	piece := kv.Piece{Type: now.header.DumpType(), ExpireAt: now.header.ExpireAt}
	piece.First = plain || !now.header.SharesRows(before.header)
	piece.Sorted = !piece.First || !plain && piece.Type.KeepsSortKeys()
	changed := now.items
	if !piece.First {
		changed = now.changesSince(before)
	}
	var items [][][]byte
	for i, sub := range slices.Sorted(maps.Keys(changed)) {
		item := changed[sub]
		if piece.Sorted {
			item = append([][]byte{[]byte(sub)}, item...)
		} else if piece.Type == kv.List {
			item = append(item, fmt.Append(nil, i))
		}
		items = append(items, item)
	}

	const pieceItems = 300
	for piece.First || len(items) > 0 {
		n := min(pieceItems, len(items))
		apply := kv.ApplyCommand(term, 0, []byte(key), piece, items[:n])
		apply.Large = true
		r.seq++
		outcome = r.log(machine.Batch{Commands: []kv.Command{apply}})
		if !strings.Contains(outcome, fmt.Sprintf(" %d (", kv.ApplyMore)) {
			piece.First = false
			items = items[n:]
		}
	}
	return outcome
}

// changesSince returns the items of a patch. It always has that of the header, and a removed one is nil.
func (k savedKey) changesSince(before savedKey) map[string][][]byte {
	changed := map[string][][]byte{"": k.items[""]}
	for _, items := range []map[string][][]byte{before.items, k.items} {
		for sub := range items {
			if !reflect.DeepEqual(before.items[sub], k.items[sub]) {
				changed[sub] = k.items[sub]
			}
		}
	}
	return changed
}
