package execute

import (
	"context"
	"slices"
	"time"

	"shardkv/internal/kv"
	"shardkv/node/redis/clientio"
	"shardkv/node/redis/clients"
)

// dropAfter is how long a connection outlasts its client's hang-up. Its goroutine may take longer,
// since it can be at work for other clients too.
const dropAfter = 100 * time.Millisecond

// hangUpWatch is the part of a session that follows its client during a call of the Backend.
type hangUpWatch struct {
	running    []item // what the call executes
	flushing   bool   // or it is a flush
	leaveCrowd func() // or it is AwaitCrowd, which this ends

	watcher  clientio.Watcher
	watching bool
	ended    func()      // see Backend.Abandon; nil until the client's input has ended
	drop     *time.Timer // nil until the client has hung up
}

// beginWatch precedes a call of the Backend; see clientio.Conn.WatchHangUp.
func (s *session) beginWatch(costly bool) {
	s.open()
	s.watcher = s.io.WatchHangUp(s, costly)
	s.watching = true
}

// awaitCrowd precedes a batch of so many commands.
func (s *session) awaitCrowd(commands int) {
	const costlyToParse = 16
	if commands < costlyToParse || !s.open().JoinCrowd() {
		return
	}
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	s.leaveCrowd = cancel
	s.beginWatch(false)
	s.backend.AwaitCrowd(ctx)
	s.endWatch()
	s.leaveCrowd = nil
}

// mayTakeLong says whether a command is too costly to go on for a client that has closed at once.
func mayTakeLong(c kv.Command) bool {
	return c.Op.Spec().OnCollections() && !c.Has(kv.FlagFast) || c.Oversized() != "" || c.ManyRows()
}

// endWatch must precede any writing during the call, since the watch may write too.
func (s *session) endWatch() {
	if s.watching {
		s.watching = false
		s.watcher.Stop()
	}
	if s.drop != nil {
		s.drop.Stop()
		s.drop = nil
	}
	if s.ended != nil {
		s.ended()
		s.ended = nil
	}
}

// InputEnded implements clientio.Observer. It holds back the node's later writes, even if the
// client turns out to be still reading.
func (s *session) InputEnded(gaveUp bool) {
	if gaveUp {
		s.hangUp()
	}
	if s.leaveCrowd != nil { // Later writes can wait for this batch only once it is parsed.
		s.leaveCrowd()
	}
	if s.ended != nil {
		return
	}
	if items := s.running; s.flushing || slices.ContainsFunc(items, item.writes) {
		s.ended = s.backend.Abandon(func() []kv.Key { return requestFor(items).Keys }, s.flushing)
	}
}

func (it item) writes() bool {
	if it.onData() {
		return it.data.IsWrite()
	}
	return it.call.tx != nil && !it.call.tx.request.ReadOnly
}

// HungUp implements clientio.Observer.
func (s *session) HungUp() {
	s.hangUp()
	s.dropSoon()
}

// hangUp ends the client's work.
func (s *session) hangUp() {
	s.hungUp.Store(true)
	s.cancel(clients.ErrEnded)
}

// dropSoon frees the connection's place among client.max_clients, and its socket unless the call ends soon.
func (s *session) dropSoon() {
	s.config.Clients.Remove(s.client)
	s.drop = time.AfterFunc(dropAfter, s.io.Abort)
}

// abandonPop is told that the client of a blocking command has left. The Backend is open.
func (s *session) abandonPop(pop item) {
	s.running = []item{pop}
	s.InputEnded(false)
	s.dropSoon()
}
