package execute

import (
	"context"
	"slices"
	"sync/atomic"

	"shardkv/internal/kv"
	"shardkv/node/local/budget"
	"shardkv/node/redis/clientio"
	"shardkv/node/redis/clients"
)

// session is a connection's way to the Backend. It ends the work of a client that has hung
// up, and decides how long a failed write stops the commands behind it.
type session struct {
	config  *Config
	client  *clients.Client
	io      *clientio.Conn
	backend Backend // nil until the first command on data

	ctx    context.Context // ends at a hang-up, or when the server closes by force
	cancel context.CancelCauseFunc
	hungUp atomic.Bool
	hangUpWatch

	newError   bool // the batch got an error other than that of pipelineErr
	noSpace    bool // the pipeline got -OOM, which the writes behind it repeat
	missedNode bool // a PUBSUB of the batch has waited for a node in vain
}

func (s *session) init(ctx context.Context, config *Config, client *clients.Client) {
	s.config = config
	s.client = client
	s.io = client.IO
	s.ctx, s.cancel = context.WithCancelCause(budget.With(ctx, s.io.Account.Work()))
}

func (s *session) close() {
	s.cancel(clients.ErrEnded)
	if s.backend != nil {
		s.backend.Abandon(nil, false)() // A write that got -TIMEOUT may be left.
		s.backend.Close()
	}
}

func (s *session) open() Backend {
	if s.backend == nil {
		s.backend = s.config.Backend()
	}
	if s.client != nil && s.client.HangUp.Load() == nil { // A forwarded chain has no client here.
		s.client.HangUp.Store(new(s.hangUp))
	}
	return s.backend
}

// do executes commands on data.
func (s *session) do(ctx context.Context, cmds []kv.Command, opt Options) []kv.Reply {
	s.beginWatch(slices.ContainsFunc(cmds, mayTakeLong))
	defer s.endWatch()
	return s.open().Do(ctx, cmds, opt)
}

// flush empties databases. It stops at a hang-up, or it would delete what the client writes next.
func (s *session) flush(ctx context.Context, db uint8, all, ordered bool) error {
	if err := s.open().Refusal(kv.FlushCommand(db, all), ordered); err != nil {
		return err
	}
	s.flushing = true
	defer func() { s.flushing = false }()
	s.beginWatch(true)
	defer s.endWatch()
	// The marker goes first, or the restore would go on after a flush that has failed halfway.
	if marker := s.config.restoreMarker(kv.Command{}); marker != nil {
		del := kv.Command{Op: kv.OpDel, DB: marker.DB, Args: [][]byte{[]byte(marker.Name)}}
		if p := s.open().Do(ctx, []kv.Command{del}, Options{})[0]; p.Kind == kv.Error {
			return p.Err()
		}
	}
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
	err := s.pipelineErr()
	noSpace := p.Code() == kv.NoSpace
	if err != nil && err.Error() != string(p.Data) && !(noSpace && s.noSpace) {
		s.newError = true
		s.noSpace = noSpace
	}
}

// endBatch ends the pipeline if all that the client sent has been answered. A failure takes
// seconds, in which more may have arrived, so the socket is polled before the error leaves.
// The refusals that follow poll no more, or a busy connection would never recover.
func (s *session) endBatch() {
	s.endWatch() // that of a blocking pop
	if s.client.Subscribed() {
		s.client.HangUp.Store(nil)
	}
	s.missedNode = false
	if s.newError {
		s.newError = false
		s.io.Poll()
	}
	if s.backend != nil && s.io.Drained() {
		s.backend.EndPipeline()
		s.noSpace = false
	}
}
