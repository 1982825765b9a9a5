package backups

import (
	"context"
	"errors"
	"fmt"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/backup"
)

// serveControl takes a step on this node's replica.
func (s *Service) serveControl(ctx context.Context, _ string, req request) (_ backup.State, err error) {
	var view *machine.View
	switch g := s.cfg.Group(req.Pin.GID); {
	case req.Op == renew, req.Op == renewIdle:
		s.renewPin(req.Pin, req.Op == renewIdle)
	case req.Op == release:
		if g != nil {
			g.ForgetBarrier(req.Pin.Cut)
		}
		s.pins.Remove(req.Pin)
	case g == nil:
		err = errors.New("its replica is not open")
	case req.Op == probe:
		view, err = g.Current(ctx)
	case req.Op == raise:
		view, err = s.pin(ctx, g, req.Pin)
	case req.Op == expect:
		s.expectBarrier(g, req.Pin)
	case req.Op == raiseLasting:
		view, err = s.pinLasting(ctx, g, req.Pin)
	case req.Op == lift:
		view, err = g.LiftBarrier(ctx, req.Pin.Cut)
	default:
		err = fmt.Errorf("unknown step %d", req.Op)
	}
	if err != nil || view == nil {
		return backup.State{}, err
	}
	return backup.StateOf(view), nil
}

func (s *Service) pin(ctx context.Context, g *group.Group, id pinID) (*machine.View, error) {
	p, err := g.RaiseBarrier(ctx, id.Cut)
	if err != nil {
		return nil, err
	}
	return p.View, s.addPin(id, pin{view: p.View, rows: p})
}

// export reads one page of a pin on this node.
func (s *Service) export(req backup.PageRequest) (page []byte, err error) {
	p, ok := s.pins.Renew(pinID{req.ID, req.Source.GID})
	if !ok {
		return nil, errors.New("the pinned view has expired or took too much disk space, or the node has restarted")
	}
	for _, id := range req.Source.Shards {
		if int(id) >= p.view.Shards() {
			return nil, fmt.Errorf("there is no shard %d", id)
		}
	}
	if p.lasting != nil {
		return s.exportChanges(p.lasting, req)
	}
	err = p.rows.Read(func(rows machine.Reader) {
		page = backup.Export(p.view, rows, req.Source, req.Cursor, backup.PageBytes).Append(nil)
	})
	return page, err
}
