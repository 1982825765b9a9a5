package backups

import (
	"cmp"
	"context"
	"errors"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/backup"
	"shardkv/internal/base/pins"
)

const (
	// pageTime ends a page that finds few changes, long before its request times out.
	pageTime = 2 * time.Second
	// A pin that holds less than cheapPin bytes is kept even on a short disk.
	cheapPin = 16 << 20
	// An idle pin is dropped once 1/deletedShare of what it shows has been deleted or has moved away.
	deletedShare = 4
)

// expectBarrier has a replica pin its rows when it applies a cut's barrier. Followers do so too,
// so that a new leader can compare its next pin with this one.
func (s *Service) expectBarrier(g *group.Group, id pinID) {
	g.PinAtBarrier(id.Cut, func(p *group.PinnedView) {
		s.addLasting(id, pin{view: p.View, rows: p, lasting: p, lease: &pinLease{cost: p.Cost}})
	})
}

func (s *Service) addLasting(id pinID, p pin) {
	p.lease.renew(false)
	if s.addPin(id, p) == nil { // pinLasting reports a leader's failure.
		time.AfterFunc(pinCheck, func() { s.checkPin(id) })
	}
}

// pinLasting raises a barrier that the replica expects.
func (s *Service) pinLasting(ctx context.Context, g *group.Group, id pinID) (*machine.View, error) {
	later, err := g.RaiseBarrier(ctx, id.Cut)
	if err != nil {
		return nil, err
	}
	later.Close() // Entries may have followed the barrier, so the followers do not have this view.
	p, ok := s.pins.Renew(id)
	if !ok {
		return nil, errors.New("its leader was not ready, or too many backups are running")
	}
	return p.view, nil
}

func (s *Service) renewPin(id pinID, idle bool) {
	if p, _ := s.pins.Renew(id); p.lease != nil {
		p.lease.renew(idle)
	}
}

// checkPin drops a lasting pin that costs too much, or else checks it again later.
func (s *Service) checkPin(id pinID) {
	all := s.pins.All()
	lease := all[id].lease
	if lease == nil {
		return
	}
	spare := s.cfg.SpareDisk()
	later := 0 // the replica's pins that were abandoned after this one
	for otherID, other := range all {
		if other.lease == nil {
			continue
		}
		if lease.abandoned() || !other.lease.abandoned() { // Abandoned pins give way first.
			spare -= other.lease.cost().Held
		}
		if otherID.GID == id.GID && other.lease.abandoned() && other.lease.renewed.Load().After(*lease.renewed.Load()) {
			later++
		}
	}
	// An abandoned pin does not count as idle: it expires soon, and a restarted follower needs it.
	reason := whyDrop(lease.cost(), spare, lease.idle.Load() && !lease.abandoned())
	if reason == "" && later < maxAbandoned {
		time.AfterFunc(pinCheck, func() { s.checkPin(id) })
		return
	}
	if reason != "" {
		s.cfg.Log.Info("a restore point's pin is dropped, so the next point may copy the whole group", "group", id.GID, "reason", reason)
		s.drops.add(id, reason)
	}
	s.pins.Remove(id)
}

// whyDrop returns "" for a pin that may stay. spare is what the disk would have left if the node's
// pins held twice as much, so that they go well before it is short.
func whyDrop(cost pins.Cost, spare int64, idle bool) string {
	switch {
	case cost.Obsolete:
		return "the replica was closed or rebuilt"
	case cost.Held >= cheapPin && spare < 0:
		return "its disk space is needed"
	case idle && cost.Deleted >= max(cheapPin, cost.Size/deletedShare):
		return "it keeps many deleted rows on the disk"
	}
	return ""
}

// exportChanges reads one page of a lasting pin. If the parent's pin is lost, it exports all keys.
func (s *Service) exportChanges(p *group.PinnedView, req backup.PageRequest) ([]byte, error) {
	start := time.Now()
	late := func() bool { return time.Since(start) > pageTime }
	var page backup.Page
	var readErr, exportErr error
	export := func(rows machine.Reader, parent *backup.Parent) {
		pinned := backup.Pin{View: p.View, Rows: rows, Source: req.Source}
		page, exportErr = backup.ExportChanges(pinned, parent, req.Cursor, backup.PageBytes, late)
	}
	older, _ := s.pins.Renew(pinID{req.Parent, req.Source.GID})
	compared := older.lasting != nil && p.Follows(older.lasting)
	if compared {
		readErr = p.ReadSince(older.lasting, func(rows, olderRows machine.Reader, changed machine.ChangedRows) {
			pinned := backup.Pin{View: older.view, Rows: olderRows, Source: req.ParentSource}
			export(rows, &backup.Parent{Pin: pinned, Changed: changed})
		})
	} else {
		readErr = p.Read(func(rows machine.Reader) { export(rows, nil) })
	}
	if err := cmp.Or(readErr, exportErr); err != nil {
		return nil, err
	}
	if !compared && req.Parent != 0 {
		page.NoParent = s.whyLost(pinID{req.Parent, req.Source.GID})
	}
	return page.Append(nil), nil
}

// whyLost says why this node has no usable pin of a parent.
func (s *Service) whyLost(id pinID) string {
	if reason := s.drops.reason(id); reason != "" {
		return "the pin of the last point was dropped, since " + reason
	}
	return "the leader has no pin of the last point, since its replica is new or has restarted, or `backup follow` was away for ten minutes"
}
