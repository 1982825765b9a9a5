package delivery

import (
	"slices"
	"time"

	"shardkv/internal/shard"
)

// handoverWait is how long a search stays with a shard's recipient before it asks uninvolved groups.
// A shard is normally frozen for less, and every other group would add a pause to its clients' wait.
const handoverWait = 100 * time.Millisecond

// refusal says that a group has not served a shard.
type refusal struct {
	from    shard.GID
	hint    shard.GID // the group that it named instead, or 0
	pulling bool      // it waits for the shard's data
}

// search looks for the group that serves a shard. Groups take configs at their own pace, and each
// names another by the config that it has reached, so their hints may form a cycle. A search therefore
// goes in rounds, and asks no group twice in a round, apart from a recipient. The group that serves
// the shard is its owner or a donor, so one round finds it. The zero value has asked nobody.
type search struct {
	next      shard.GID   // the group to ask
	asked     []shard.GID // in this round
	began     time.Time   // of this round
	recipient shard.GID   // the last group that is pulling the shard, or 0
}

// after returns the search that follows a refusal. It does not change s.
func (s search) after(r refusal, owner shard.GID, donors []shard.GID, now time.Time) search {
	if len(s.asked) == 0 {
		s.began = now
	}
	if s.isNew(r.from) {
		s.asked = append(slices.Clip(s.asked), r.from)
	}
	if r.pulling {
		s.recipient = r.from
	} else if r.from == s.recipient {
		s.recipient = 0
	}
	age := now.Sub(s.began)
	donor := slices.IndexFunc(donors, s.isNew)
	switch {
	case s.isNew(r.hint):
		s.next = r.hint
	case s.recipient != 0 && age < handoverWait:
		s.next = s.recipient
	case s.isNew(owner):
		s.next = owner
	case donor >= 0:
		s.next = donors[donor]
	case s.recipient != 0 && age < DetourFor: // Nobody serves the shard, so it is frozen.
		s.next = s.recipient
	default:
		return search{next: owner}
	}
	return s
}

func (s search) isNew(gid shard.GID) bool { return gid != 0 && !slices.Contains(s.asked, gid) }
