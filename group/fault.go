package group

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"shardkv/internal/version"
)

const stopMessage = "replica stops"

// Failed yields the reason when the replica can serve no more and must be
// closed; see Open for what it means.
func (g *Group) Failed() <-chan error { return g.failed }

// fail records why this replica must stop; only the first reason is kept.
func (g *Group) fail(err error) {
	if g.fault.CompareAndSwap(nil, &err) {
		g.cfg.Log.Error(stopMessage, "group", g.cfg.Machine.GID, "server", g.cfg.ServerID, "reason", err)
		g.failed <- err
	}
}

// failIfUnknown stops the replica if err is a version.ErrUnknown, and returns err.
func (g *Group) failIfUnknown(err error) error {
	if errors.Is(err, version.ErrUnknown) {
		g.fail(err)
	}
	return err
}

// check stops the replica if err says that its rows are damaged or of an unknown
// format. Otherwise it would go on leading and answer no read.
func (g *Group) check(err error) error {
	if why := g.store.Fault(err); why != nil {
		g.fail(why)
	}
	return err
}

// answer is check for a result that is about to leave the replica: one that has
// failed answers nothing.
func (g *Group) answer(err error) error {
	switch err = g.check(err); {
	case errors.Is(err, version.ErrUnknown):
		// Not wrapped: the caller may be another replica, which must not stop for it.
		return fmt.Errorf("%w: %v", ErrClosed, err)
	case err == nil && g.fault.Load() != nil:
		return ErrClosed
	}
	return err
}

// quietHandler mutes a replica that has stopped at an unknown format. All its
// loops fail until it is closed, and would bury the line that says what to do.
type quietHandler struct {
	slog.Handler
	g *Group
}

func (h quietHandler) Handle(ctx context.Context, r slog.Record) error {
	if err := h.g.fault.Load(); err != nil && errors.Is(*err, version.ErrUnknown) && r.Message != stopMessage {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

func (h quietHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return quietHandler{h.Handler.WithAttrs(attrs), h.g}
}

func (h quietHandler) WithGroup(name string) slog.Handler {
	return quietHandler{h.Handler.WithGroup(name), h.g}
}
