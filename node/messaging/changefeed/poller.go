package changefeed

import (
	"context"
	"errors"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/changes"
	"shardkv/internal/shard"
)

const (
	// A deposed leader may answer polls without news, so some must be confirmed.
	confirmEvery = 500 * time.Millisecond
	// After overdueAfter without a confirmed answer, clients' caches are emptied.
	overdueAfter = 3 * time.Second
	// After giveUpAfter subscribers are disconnected too, so it outlasts a slow election.
	giveUpAfter = 10 * time.Second

	callTimeout = 1500 * time.Millisecond
	retryPause  = 50 * time.Millisecond
)

var errNoLeader = errors.New("the group has no leader")

// poller reads one group's changes, with one call in flight. Feed.mu guards its fields.
type poller struct {
	session *session
	gid     shard.GID
	ctx     context.Context
	stop    context.CancelFunc

	node      string             // the receiver of the last call
	interrupt context.CancelFunc // ends that call

	// A new filter takes effect at the end of the log. Otherwise a listener would get
	// events from before it subscribed.
	filter   changes.Filter
	revision uint64 // of the Feed's filter; 0 before the first confirmed answer

	confirmed time.Time // all that was acknowledged before has been received
	answered  time.Time // a leader has confirmed an answer, perhaps with more to come
}

func newPoller(s *session, gid shard.GID) *poller {
	p := &poller{session: s, gid: gid, interrupt: func() {}, filter: s.feed.filter, confirmed: time.Now(), answered: time.Now()}
	p.ctx, p.stop = context.WithCancel(s.ctx)
	return p
}

// call is one poll.
type call struct {
	changes.Request
	ctx    context.Context
	cancel context.CancelFunc
	node   string
	sent   time.Time
	held   <-chan struct{} // if set, nothing is asked: the group's records wait for another's
}

func (p *poller) run() {
	for p.ctx.Err() == nil {
		c := p.begin()
		if c.held != nil {
			select {
			case <-c.held:
			case <-c.ctx.Done():
			}
		} else if a, err := p.ask(c); err == nil {
			p.receive(c, a)
		} else {
			wake.Sleep(c.ctx, retryPause)
		}
		c.cancel()
	}
}

// begin gives the group up if it is time to, and prepares the next call.
func (p *poller) begin() (c call) {
	s, f := p.session, p.session.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	c.sent = time.Now()
	timeout, silent := callTimeout, c.sent.Sub(p.confirmed)
	if silent < overdueAfter {
		timeout = min(timeout, overdueAfter-silent)
	} else if p.ctx.Err() == nil {
		s.pass(s.merger.Overdue(p.gid))
		if c.sent.Sub(p.answered) >= giveUpAfter {
			s.pass(s.merger.Fail(p.gid))
		}
		p.takeFilter() // Subscribers wait no longer, and an early event is better than a missing one.
	}
	c.ctx, c.cancel = context.WithTimeout(p.ctx, timeout)
	c.node, _ = f.config.Routes.Leader(p.gid)
	p.node, p.interrupt = c.node, c.cancel
	var free bool
	if c.Request, free = s.merger.Next(p.gid); !free {
		c.held = f.progress.Next()
	}
	c.Filter, c.Wait = p.filter, p.revision == f.revision
	c.Confirm = c.Start || !c.Wait || silent >= confirmEvery
	return c
}

func (p *poller) ask(c call) (changes.Answer, error) {
	config := &p.session.feed.config
	if c.node == "" {
		return changes.Answer{}, errNoLeader
	}
	return pollCall(config.Shards).Ask(c.ctx, config.Net, c.node, c.Request)
}

func (p *poller) receive(c call, a changes.Answer) {
	s, f := p.session, p.session.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	if p.ctx.Err() != nil {
		return
	}
	if c.Confirm {
		p.answered = c.sent
	}
	if c.Confirm && !a.More && !a.Lost {
		p.confirmed = c.sent
		s.pass(s.merger.Confirmed(p.gid))
		if c.Start || !c.Wait {
			p.takeFilter()
		}
	}
	s.pass(s.merger.Receive(p.gid, a))
}

func (p *poller) takeFilter() {
	if f := p.session.feed; p.revision != f.revision {
		p.filter = f.filter
		p.revision = f.revision
		f.progress.Wake()
	}
}
