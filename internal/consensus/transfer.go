package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// handing tracks leadership transfers, and notices one that never ends: the library may
// leave its flag set for ever, also into a later term, and then refuses every entry
// (hashicorp/raft#696).
type handing struct {
	transfers atomic.Int32 // calls of Transfer that have not returned; Propose refuses meanwhile

	mu    sync.Mutex
	since time.Time // of the first refusal; zero: the last one was accepted
}

func (h *handing) note(r *Replica, refused bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case !refused:
		h.since = time.Time{}
	case h.since.IsZero():
		h.since = time.Now()
	case time.Since(h.since) > 2*r.c.Timing.Election && r.raft.State() == raft.Leader:
		r.fail(fmt.Errorf("%w: a leadership transfer hangs since %v", ErrStalled, time.Since(h.since)))
	}
}

// heir is the voter that has most of the log among those that answered of
// late and are in among, if any are; "" if there is none. The library's own
// choice may be one that just died.
func (r *Replica) heir(term uint64, among []string) (id raft.ServerID) {
	best, bestAnswered := uint64(0), false
	durable := r.log.Durable(r.raft.LastIndex())
	for _, s := range r.raft.GetConfiguration().Configuration().Servers {
		if s.Suffrage != raft.Voter || string(s.ID) == r.c.ID || len(among) > 0 && !slices.Contains(among, string(s.ID)) {
			continue
		}
		match, sent, ok := r.trans.Match(s.ID, term)
		answered := time.Since(sent) < r.c.Timing.Election
		// No append is sent during a slow sync of our own, so then heartbeats must tell.
		waiting := match >= durable && time.Since(r.trans.Heard(s.ID, term)) < r.c.Timing.Election
		// A stuck follower answers heartbeats too, so an answered append wins a tie.
		better := match > best || match == best && answered && !bestAnswered
		if ok && (answered || waiting) && better && !r.trans.MayLosePackets(s.ID) {
			id, best, bestAnswered = s.ID, match, answered
		}
	}
	return id
}

// errNoHeir says that a transfer was not begun, since nobody could take over.
var errNoHeir = errors.New("no voter that could take over has answered of late")

// Transfer hands leadership to the most advanced voter, or to the most advanced
// one of those named in to, and returns once this replica leads no more. After
// an error it may still lead. If no such voter has answered within an election
// timeout it fails at once; but with no names and nobody away the library chooses.
func (r *Replica) Transfer(ctx context.Context, to ...string) error {
	if err := r.life.enter(); err != nil {
		return err
	}
	now := r.standing()
	if !now.leading {
		r.life.calls.Done()
		return ErrNotLeader
	}
	r.handing.transfers.Add(1)
	defer r.handing.transfers.Add(-1)
	done := make(chan error, 1)
	go func() {
		defer r.life.calls.Done()
		done <- r.transfer(ctx, now.term, to)
	}()
	select {
	case err := <-done:
		if err != nil && r.standing().leading {
			return fmt.Errorf("transfer leadership: %w", err)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("transfer leadership: %w", ctx.Err())
	case <-r.life.down:
		return ErrClosed
	}
}

// transfer chooses the heir, and hands over to it in at most two attempts.
func (r *Replica) transfer(ctx context.Context, term uint64, to []string) error {
	id := r.heir(term, to)
	unfit := func(id raft.ServerID) bool { return r.trans.Unreachable(id) || r.trans.MayLosePackets(id) }
	if id == "" && (len(to) > 0 || slices.ContainsFunc(r.voterIDs(), unfit)) { // the library might choose that one
		return errNoHeir
	}
	err := r.attemptTransfer(id)
	if err == nil || ctx.Err() != nil || !r.standing().leading {
		return err
	}
	// The library waits one election timeout for the heir's answer, and that answer is held until
	// our own sync ends. So on a slow disk it succeeds only with an idle log, which we have now.
	id = r.heir(term, to)
	match, _, ok := r.trans.Match(id, term)
	if !ok || match < r.raft.LastIndex() {
		return err
	}
	return r.attemptTransfer(id)
}

// attemptTransfer runs one transfer of the library, which chooses the heir if id is empty.
// After a failure it waits until the log is applied.
func (r *Replica) attemptTransfer(id raft.ServerID) error {
	hand := r.raft.LeadershipTransfer
	if id != "" {
		hand = func() raft.Future { return r.raft.LeadershipTransferToServer(id, raft.ServerAddress(id)) }
	}
	expedited := r.trans.Expedite() // the library waits for the heir's answer, and takes no entries
	err := endWith(hand(), r.ended).Error()
	expedited()
	if err != nil && r.standing().leading {
		r.knock()
	}
	return err
}

// knock, after a transfer that failed, proposes until the log accepts again,
// so that one that hangs is noticed by itself and not by the next client.
func (r *Replica) knock() {
	for r.standing().leading {
		f := r.apply(seal(TermStart, nil))
		err := f.Error()
		r.handing.note(r, errors.Is(err, raft.ErrLeadershipTransferInProgress))
		if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
			return
		}
		select {
		case <-time.After(beginRetry):
		case <-r.life.down:
			return
		}
	}
}
