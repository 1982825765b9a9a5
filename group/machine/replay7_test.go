package machine_test

import (
	"fmt"
	"slices"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/cache"
	"shardkv/internal/kv"
	"shardkv/internal/version"
)

// Replicas of release 0.7.0 apply the same log, and a restart replays what that release
// logged. The expected sums are what it computes: never change them. With -v the test
// prints the replies.
func TestVersion7IsUnchanged(t *testing.T) { replayLogs(t, version.V7) }

// doWithSizes fails unless the sizes cross a limit of packing.
func (r *replay) doWithSizes(line string) string {
	from, line := cutNumber(line)
	to, line := cutNumber(line)
	var largest uint64
	for size := from; size <= to; size++ {
		r.do(fmt.Sprintf("%s v*%d", line, size))
		if r.header(fmt.Sprint("k", r.seq)).Packed != nil {
			largest = size
		}
	}
	if largest == 0 || largest == to {
		r.t.Errorf("%s crosses no limit between %d and %d bytes", line, from, to)
	}
	return fmt.Sprintf("packed up to %d bytes", largest)
}

func (r *replay) evictWithGrant(line string) string {
	share, line := cutNumber(line)
	allowance, line := cutNumber(line)
	grant := cache.Grant{Share: int64(share), Allowance: int64(allowance)}
	return r.apply(grant.Append(r.evictEntry(line)))
}

// loadMembers reads a batch size, a key, and the members of a sorted set, each before its score.
func (r *replay) loadMembers(line string) (outcome string) {
	size, line := cutNumber(line)
	words := expandWords(line, r.random)
	items := slices.Collect(slices.Chunk(words[1:], 2))
	for batch := range slices.Chunk(items, int(size)) {
		r.seq++
		load := kv.LoadCommand(0, words[0], kv.ZSet, 0, false, batch)
		outcome = r.log(machine.Batch{Commands: []kv.Command{load}})
	}
	return outcome
}
