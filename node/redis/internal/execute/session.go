package execute

import (
	"context"
	"slices"
	"sync/atomic"

	"shardkv/internal/kv"
	"shardkv/node/internal/budget"
	"shardkv/node/redis/internal/clientio"
	"shardkv/node/redis/internal/clients"
)

// session is a connection's way to the Backend. It ends the work of a client that has hung
// up, and decides how long a failed write stops the commands behind it.
type session struct {
	config  *Config
	io      *clientio.Conn
	backend Backend // nil until the first command on data

	ctx    context.Context // ends at a hang-up, or when the server closes by force
	cancel context.CancelCauseFunc
	hungUp atomic.Bool
	watch  *clientio.Watcher // for a hang-up during do

	newError   bool // the batch got an error other than that of pipelineErr
	missedNode bool // a PUBSUB of the batch has waited for a node in vain
}

func (s *session) init(ctx context.Context, config *Config, io *clientio.Conn) {
	s.config, s.io = config, io
	s.ctx, s.cancel = context.WithCancelCause(budget.With(ctx, io.Account.Work()))
}

func (s *session) close() {
	s.cancel(clients.ErrEnded)
	if s.backend != nil {
		s.backend.Close()
	}
}

func (s *session) open() Backend {
	if s.backend == nil {
		s.backend = s.config.Backend()
	}
	return s.backend
}

func (s *session) hangUp() {
	s.hungUp.Store(true)
	s.cancel(clients.ErrEnded)
}

// do executes commands on data.
func (s *session) do(ctx context.Context, cmds []kv.Command, opt Options) []kv.Reply {
	if slices.ContainsFunc(cmds, mayTakeLong) {
		s.beginWatch()
		defer s.endWatch()
	}
	return s.open().Do(ctx, cmds, opt)
}

// mayTakeLong says whether a command is worth a watch for a hang-up.
func mayTakeLong(c kv.Command) bool {
	return c.Op.Spec().OnCollections() && !c.Has(kv.FlagFast) || c.Oversized() != "" || c.ManyRows()
}

func (s *session) beginWatch() {
	watch := s.io.WatchHangUp(s.hangUp)
	s.watch = &watch
}

// endWatch must precede any writing during do, since the watch may write too.
func (s *session) endWatch() {
	if s.watch != nil {
		s.watch.Stop()
		s.watch = nil
	}
}

// flush empties databases. It stops at a hang-up, or it would delete what the client writes next.
func (s *session) flush(ctx context.Context, db uint8, all bool) error {
	defer s.io.WatchHangUp(s.hangUp).Stop()
	return s.open().Flush(ctx, db, all)
}

// pipelineErr returns an error if an earlier write of the pipeline has failed.
func (s *session) pipelineErr() error {
	if s.backend == nil {
		return nil
	}
	return s.backend.PipelineErr()
}

func (s *session) noteError(p kv.Reply) {
	if err := s.pipelineErr(); err != nil && err.Error() != string(p.Data) {
		s.newError = true
	}
}

// endBatch ends the pipeline if all that the client sent has been answered. A failure takes
// seconds, in which more may have arrived, so the socket is polled before the error leaves.
// The refusals that follow poll no more, or a busy connection would never recover.
func (s *session) endBatch() {
	s.missedNode = false
	if s.newError {
		s.newError = false
		s.io.Poll()
	}
	if s.backend != nil && s.io.Drained() {
		s.backend.EndPipeline()
	}
}
