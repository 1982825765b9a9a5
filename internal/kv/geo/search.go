package geo

import (
	"cmp"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/kv/zset"
)

// match is a member in the area of a query.
type match struct {
	member        []byte
	score, meters float64
}

func (f form) run(s *kv.Stage) kv.Reply {
	q := f.parse(s)
	matches := q.search(s, zset.Open(s, q.key))
	if q.stores {
		return q.store(s, matches)
	}
	items := make([]kv.Reply, len(matches))
	for i := 0; i < len(items) && !s.Failed(); i++ {
		items[i] = q.describe(s, matches[i])
	}
	return kv.ArrayOf(items...)
}

func (q *query) search(s *kv.Stage, set zset.Set) []match {
	if set.Len() == 0 {
		return nil
	}
	if q.fromMember {
		score, ok := set.Score(q.member)
		if !ok {
			s.Fail("ERR could not decode requested zset member")
			return nil
		}
		q.center = pointOf(score)
	}
	var matches []match
	complete := func() bool { return q.any && int64(len(matches)) >= q.count }
	for _, c := range q.cells() {
		if low, high := c.scores(); !complete() {
			set.Between(low, high, func(member []byte, score float64) bool {
				if meters, ok := q.contains(pointOf(score)); ok {
					matches = append(matches, match{s.KeepCandidate(member), score, meters})
				}
				if q.count > 0 && int64(len(matches))/2 >= q.count { // so COUNT works among any number of places
					matches = q.cut(s, matches)
				}
				return !complete()
			})
		}
	}
	return q.cut(s, matches)
}

// cut sorts matches and drops those beyond the COUNT. Equal distances stay in the order in
// which they were found.
func (q *query) cut(s *kv.Stage, matches []match) []match {
	if q.direction != 0 {
		slices.SortStableFunc(matches, func(a, b match) int { return q.direction * cmp.Compare(a.meters, b.meters) })
	}
	for ; q.count > 0 && int64(len(matches)) > q.count; matches = matches[:len(matches)-1] {
		s.Release(len(matches[len(matches)-1].member))
	}
	return matches
}

func (q *query) store(s *kv.Stage, matches []match) kv.Reply {
	result := zset.Replace(s, q.destination)
	for i := 0; i < len(matches) && !s.Failed(); i++ {
		m := matches[i]
		if q.storesDist {
			m.score = m.meters / q.unit
		}
		result.Put(m.member, m.score, false, false)
	}
	return kv.IntReply(result.Len())
}

func (q *query) describe(s *kv.Stage, m match) kv.Reply {
	items := []kv.Reply{kv.BulkReply(m.member)}
	if q.withDist {
		items = append(items, distanceReply(m.meters/q.unit))
	}
	if q.withHash {
		items = append(items, kv.IntReply(int64(hashOf(m.score))))
	}
	if q.withCoord {
		items = append(items, pointOf(m.score).reply())
	}
	if len(items) == 1 {
		return items[0]
	}
	for _, detail := range items[1:] {
		s.Hold(detail.Size() - kv.ReplyOverhead)
	}
	return kv.ArrayOf(items...)
}
