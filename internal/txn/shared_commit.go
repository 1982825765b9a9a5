package txn

import (
	"cmp"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// keptReplies is the size, in bytes, up to which the replies to a step are not worth a DropReply.
const keptReplies = 1 << 10

// SharedCommit is one attempt to commit spanning batches together, in their order. Call Prepare,
// then Commit or Abort if that has succeeded, and in any case Finish.
type SharedCommit struct {
	batches []*SpanningBatch
	groups  []shard.GID // the home first
	steps   []Step      // by group
	intents []Step      // the Prepares that may have left one
	outcome error
}

// NewSharedCommit joins the shares of each group into one step. The first batch must have a share
// in the home, and only it may have watches. No other attempt may use the lane of id meanwhile, or
// ever use its next place.
func NewSharedCommit(id ID, home shard.GID, batches ...*SpanningBatch) *SharedCommit {
	s := &SharedCommit{batches: batches, groups: []shard.GID{home}}
	for _, b := range batches {
		for _, share := range b.Shares {
			if !slices.Contains(s.groups, share.Group) {
				s.groups = append(s.groups, share.Group)
			}
		}
	}
	s.steps = make([]Step, len(s.groups))
	for step, share := range s.shares {
		if step.Execution == nil {
			*step = Step{Kind: Prepare, ID: id, Shard: share.Shards[0], Stamp: share.Stamp, Ops: share.Watches, Execution: new(Execution)}
		}
		step.Execution.Commands = append(step.Execution.Commands, share.Commands...)
		step.Covered = append(step.Covered, share.Shards...)
		step.Grows = step.Grows || slices.ContainsFunc(share.Commands, kv.Command.Grows)
	}
	s.address()
	return s
}

// shares yields each share with the step of its group.
func (s *SharedCommit) shares(yield func(*Step, *Share) bool) {
	for _, b := range s.batches {
		for i := range b.Shares {
			if !yield(&s.steps[slices.Index(s.groups, b.Shares[i].Group)], &b.Shares[i]) {
				return
			}
		}
	}
}

// address tells the steps of each other. The attempt fails if a shard is in two of them, as
// happens when it moves while the batches are divided.
func (s *SharedCommit) address() {
	commit := &s.steps[0]
	homeShards := sortedSet(commit.Covered)
	commit.Kind = Commit
	commit.Home = commit.Shard
	commit.Covered = nil
	for i := 1; i < len(s.steps); i++ {
		prepare := &s.steps[i]
		shards := sortedSet(prepare.Covered)
		prepare.Home = commit.Shard
		prepare.cover(shards)
		commit.Participants = append(commit.Participants, shards...)
	}
	all := append(homeShards, commit.Participants...)
	if len(sortedSet(all)) < len(all) {
		s.outcome = ErrConflict
	}
}

// NoRetry makes the attempt fail at a shard that is moving or throttled, rather than wait for it.
func (s *SharedCommit) NoRetry() {
	for i := range s.steps {
		s.steps[i].NoRetry = true
	}
}

// Prepare has the participants execute their commands, and keep the writes as intents.
func (s *SharedCommit) Prepare(c Cluster) error {
	if s.outcome != nil || !s.Distributed() {
		return s.outcome
	}
	intents, errs := sendPrepares(c, s.steps[1:])
	s.intents = intents
	for i, err := range errs {
		s.noteOutcome(1+i, err)
	}
	return s.outcome
}

// Commit has the home execute its commands, which makes all batches take effect. It returns a
// *Doubt if the outcome is unknown.
func (s *SharedCommit) Commit(c Cluster) error {
	s.noteOutcome(0, sendCommit(c, &s.steps[0]))
	if s.outcome != nil {
		return s.outcome
	}
	for step, share := range s.shares {
		share.replies = step.Execution.take(len(share.Commands))
		share.Stamp = step.Execution.clock
	}
	return nil
}

// Abort takes the place of Commit if the home seems to be down. Nothing is in doubt afterwards.
func (s *SharedCommit) Abort() error {
	s.noteOutcome(0, ErrUnprepared)
	return s.outcome
}

func (s *SharedCommit) noteOutcome(step int, err error) {
	s.steps[step].Execution.Err = err
	s.outcome = cmp.Or(s.outcome, err)
}

// Executions yields each group with the Execution of its step.
func (s *SharedCommit) Executions(yield func(shard.GID, *Execution) bool) {
	for i, gid := range s.groups {
		if !yield(gid, s.steps[i].Execution) {
			return
		}
	}
}

// Refused returns the groups whose steps have failed.
func (s *SharedCommit) Refused() (groups []shard.GID) {
	for gid, e := range s.Executions {
		if e.Err != nil {
			groups = append(groups, gid)
		}
	}
	return groups
}

// Logged is true, unlike that of an Attempt without writes.
func (s *SharedCommit) Logged() bool { return true }

// Distributed says whether the commit has two phases.
func (s *SharedCommit) Distributed() bool { return len(s.steps) > 1 }

// Finish returns the task that releases the locks, or nil, and the steps that drop large stored
// replies. Both may follow the clients' replies.
func (s *SharedCommit) Finish() (task func(Cluster) error, drops []Step) {
	for _, step := range s.steps {
		if step.Execution.replyBytes > keptReplies {
			drops = append(drops, DropReply(step.ID, step.Shard))
		}
	}
	if len(s.intents) == 0 {
		return nil, drops
	}
	return cleanupAfter(s.outcome, &s.steps[0], s.intents), drops
}

// Execution is the commands that a step carries, and their outcome.
type Execution struct {
	Commands []kv.Command

	Err  error   // why the step has failed
	Took float64 // ms until its verdict, if the Cluster measures that

	replies    []kv.Reply
	replyBytes int
	clock      int64
}

// Answered gives a step the replies of its group, and the log time. inDoubt says that they may stem
// from an earlier copy, since which some of its shards may have left the group.
func (s *Step) Answered(replies []kv.Reply, clock int64, inDoubt bool) {
	e := s.Execution
	if e == nil {
		return
	}
	e.replies = replies
	e.replyBytes = kv.Reply{Items: replies}.Size()
	if !inDoubt {
		e.clock = clock
	}
}

func (e *Execution) take(n int) []kv.Reply {
	taken := e.replies[:n]
	e.replies = e.replies[n:]
	return taken
}
