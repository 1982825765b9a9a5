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
	changes := []Change{}
	var before backup.Digest // the zero value stands for no key
	broken := false          // an earlier point of the chain is damaged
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
		now, err := digestAt(ctx, o, p, key, before)
		if isDamage(err) {
			o.Warn(fmt.Sprintf("the points from %s to the next full one are left out, so a change among them shows later: %v", exactTime(p.Time), err))
			broken = true
			continue
		} else if err != nil {
			return nil, err
		}
		change := Change{Time: p.Time, Change: "changed", Type: now.Type.String(), Items: now.Items, Bytes: now.Bytes}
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
	return changes, nil
}

// digestAt returns the digest of a key at a point, given that at the point before.
func digestAt(ctx context.Context, o Options, p Point, key kv.Key, before backup.Digest) (backup.Digest, error) {
	var m manifest
	var err error
	if p.number == 0 {
		m, err = readManifest(ctx, o.Storage)
	} else {
		m, err = readPoint(ctx, o.Storage, p.name())
	}
	if err != nil {
		return before, err
	}
	digest := before
	if p.Full || m.replaces(m.shardOf([]byte(key.Name)), key.DB) {
		digest = backup.Digest{}
	}
	err = o.eachFile(ctx, "reading", m.Files, func(_ int, records []byte, err error) error {
		if err != nil {
			return err
		}
		return backup.EachRecord(records, func(rec backup.Record) error {
			switch {
			case rec.DB != key.DB || string(rec.Key) != key.Name:
				return nil
			case rec.Deleted:
				digest = backup.Digest{}
				return nil
			}
			return digest.AddRecord(rec, 0)
		})
	})
	if kv.Expired(kv.Value{ExpireAt: digest.ExpireAt}, p.Time.UnixMilli()) {
		digest = backup.Digest{}
	}
	return digest, err
}
