package archive

import (
	"context"
	"fmt"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
)

// Change is what happened to a key between a restore point and the one before it.
type Change struct {
	Time   time.Time `json:"time"`
	Change string    `json:"change"` // created, changed or deleted

	// These describe the new value.
	Type  string `json:"type,omitempty"`
	Items int64  `json:"items,omitempty"` // elements, or the pages of a long string
	Bytes int64  `json:"bytes,omitempty"`
}

// History reads all points, and returns those at which a key differs from the point before.
// It warns of a point that cannot be read, and leaves out the rest of its chain.
func History(ctx context.Context, o Options, key kv.Key) ([]Change, error) {
	points, err := List(ctx, o)
	if err != nil {
		return nil, err
	}
	h := keyHistory{key: key}
	defer h.temp.close()
	broken := false // an earlier point of the chain is damaged
	report := o.Progress
	at := Progress{Phase: "reading", Total: int64(len(points))}
	o.Progress = func(Progress) { report(at) }
	for _, p := range points {
		at.Done++
		at.Bytes += p.StoredBytes
		if broken && !p.Full {
			continue
		}
		broken = false
		err := h.read(ctx, o, p)
		if isDamage(err) {
			o.Warn(fmt.Sprintf("the points from %s to the next full one are left out, so a change among them shows later: %v", exactTime(p.Time), err))
			broken = true
		} else if err != nil {
			return nil, err
		}
	}
	if err := h.applyPatches(); err != nil {
		return nil, err
	}
	return h.changes(), nil
}

// keyHistory collects the values of a key, from the oldest point on.
type keyHistory struct {
	key     kv.Key
	points  []Point
	digests []backup.Digest // at each point; the zero value stands for no key

	// A keyed copy and its patches wait in runs. Until applyPatches, their digests lack the items.
	temp tempFile
	last run
	base int // the index of the copy's point
}

func (h *keyHistory) changes() []Change {
	changes := []Change{}
	var before backup.Digest
	for i, p := range h.points {
		now := h.digests[i]
		if now.Items == 0 || kv.Expired(kv.Value{ExpireAt: now.ExpireAt}, p.Time.UnixMilli()) {
			now = backup.Digest{}
		}
		change := Change{Time: p.Time, Change: "changed", Type: now.Type.String(), Items: now.Items - now.Metadata, Bytes: now.Bytes}
		switch {
		case now == before:
			continue
		case now == backup.Digest{}:
			change = Change{Time: p.Time, Change: "deleted"}
		case before == backup.Digest{}:
			change.Change = "created"
		}
		changes = append(changes, change)
		before = now
	}
	return changes
}

// read adds the next point.
func (h *keyHistory) read(ctx context.Context, o Options, p Point) error {
	var m manifest
	var err error
	if p.number == 0 {
		m, err = readManifest(ctx, o.Storage)
	} else {
		m, err = readPoint(ctx, o.Storage, p.name())
	}
	if err != nil {
		return err
	}
	var digest backup.Digest
	if len(h.digests) > 0 && !p.Full && !m.replaces(m.shardOf([]byte(h.key.Name)), h.key.DB) {
		digest = h.digests[len(h.digests)-1]
	} else if err := h.applyPatches(); err != nil {
		return err
	}
	err = o.eachFile(ctx, "reading", m.Files, func(i int, records []byte, err error) error {
		if err != nil {
			return err
		}
		return backup.EachRecord(records, func(rec backup.Record) error {
			switch {
			case rec.DB != h.key.DB || string(rec.Key) != h.key.Name:
				return nil
			case rec.Form == backup.Patch && h.last == run{}:
				return noBaseError(o.Storage, m.Files[i].Name, h.key)
			}
			return h.add(&digest, rec)
		})
	})
	if err == nil {
		h.points = append(h.points, p)
		h.digests = append(h.digests, digest)
	}
	return err
}

func (h *keyHistory) add(digest *backup.Digest, rec backup.Record) error {
	if rec.Offset == 0 && rec.Form != backup.Patch {
		if err := h.applyPatches(); err != nil {
			return err
		}
		h.base = len(h.digests)
	}
	if rec.Form == backup.Plain {
		return digest.AddRecord(rec, 0)
	}
	*digest = backup.Digest{Type: rec.Type, ExpireAt: rec.ExpireAt}
	return h.last.add(&h.temp, int64(len(h.digests)-h.base), rec)
}

// applyPatches completes the digests since a keyed copy, all in one pass over its items.
func (h *keyHistory) applyPatches() error {
	defer h.temp.close()
	runs, err := mergeRuns(&h.temp, h.last)
	h.last = run{}
	digests := h.digests[h.base:]
	if len(runs) == 0 || len(digests) == 0 {
		return err
	}
	t := digests[0].Type
	end := int64(len(digests))
	sums := make([]backup.Digest, end+1) // at first, what each point adds to the one before
	first, final := backup.Digest{Type: t}, backup.Digest{Type: t}
	for len(runs) > 0 && err == nil {
		sortKey := runs.lowest()
		until := end // the point at which a newer version takes over
		err = runs.next(func(v itemVersion) {
			if v.item != nil && v.point < end { // A damaged point may have left a run.
				item := backup.DigestOfItem(t, sortKey, v.item)
				sums[v.point].Include(item, 1)
				sums[until].Include(item, -1)
				if v.point == 0 {
					first.Add(v.item, 0)
				}
				if until == end {
					final.Add(v.item, 0)
				}
			}
			until = v.point
		})
	}
	for i := range digests {
		sums[i+1].Include(sums[i], 1)
	}
	// The first and the final value are compared with other copies, in which a list may have other sort keys.
	for i := range digests {
		switch sums[i] {
		case sums[0]:
			digests[i].Include(first, 1)
		case sums[end-1]:
			digests[i].Include(final, 1)
		default:
			digests[i].Include(sums[i], 1)
		}
	}
	return err
}
