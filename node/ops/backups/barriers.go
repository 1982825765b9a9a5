package backups

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/shard"
)

// lateError means that an attempt was abandoned, so that the other groups need not wait for a slow one.
type lateError struct {
	gid      shard.GID
	patience time.Duration
}

func (e lateError) Error() string {
	return fmt.Sprintf("group %d is much slower than the others", e.gid)
}

// delays holds what all cuts of this node have learned.
type delays struct {
	mu    sync.Mutex
	known backup.Delays
}

func (d *delays) begin(groups []shard.GID) *backup.Attempt {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.known.Begin(groups)
}

func (d *delays) learn(a *backup.Attempt) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.known.Learn(a)
}

// barriers raises and lifts a barrier in each source as a backup.Attempt says. raiseOp is the step that raises one.
func (s *Service) barriers(ctx context.Context, raiseOp op, id uint64, sources []backup.Source) ([]backup.Report, error) {
	var groups []shard.GID
	index := map[shard.GID]int{}
	reports := make([]backup.Report, len(sources))
	for i, src := range sources {
		groups = append(groups, src.GID)
		index[src.GID] = i
		reports[i] = backup.Report{GID: src.GID, Node: src.Node}
	}
	raiseErrs := make([]error, len(sources))
	liftErrs := make([]error, len(sources))
	answers := make(chan shard.GID, len(sources))
	var last shard.GID // to answer
	var calls sync.WaitGroup

	attempt := s.delays.begin(groups)
	start := time.Now()
	now := func() int64 { return time.Since(start).Microseconds() }
	for {
		toRaise, toLift := attempt.Next(now())
		for _, gid := range toRaise {
			i := index[gid]
			calls.Go(func() {
				reports[i].Pinned, raiseErrs[i] = s.step(ctx, raiseOp, id, sources[i])
				answers <- gid
			})
		}
		for _, gid := range toLift {
			i := index[gid]
			calls.Go(func() { reports[i].Lifted, liftErrs[i] = s.step(ctx, lift, id, sources[i]) })
		}
		if attempt.Answered() {
			break
		}
		var due <-chan time.Time
		if deadline, ok := attempt.Deadline(); ok {
			due = time.After(time.Duration(deadline-now()) * time.Microsecond)
		}
		select {
		case <-due:
		case last = <-answers:
			attempt.Answer(last, now())
			if raiseErrs[index[last]] != nil {
				attempt.Abandon()
			}
		}
	}
	calls.Wait()
	s.delays.learn(attempt)

	err := cmp.Or(cmp.Or(raiseErrs...), cmp.Or(liftErrs...))
	if err == nil && attempt.Abandoned() {
		err = lateError{last, time.Duration(attempt.Patience()) * time.Microsecond}
	}
	return reports, err
}
