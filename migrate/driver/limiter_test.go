package driver

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/migrate/pace"
)

// If this fails, a pause keeps a shard away from its clients that is half here: nobody
// serves it.
func TestPauseLetsShardsArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLimiter(pace.Start)
		for range 20 { // it is told again and again
			l.set(pace.Start, true)
			<-time.After(adaptEvery)
			if bytes, _, _ := l.take(false); bytes != 0 {
				t.Error("a pull begins in a pause")
			}
			if bytes, _, _ := l.take(true); bytes == 0 {
				t.Error("a pull that has begun stops")
			}
		}
		<-time.After(adaptEvery)
		l.set(pace.Start, false)
		if bytes, _, _ := l.take(false); bytes == 0 {
			t.Error("no pull begins after the pause")
		}
	})
}

// losing are donors of which group 2 has a large shard. Group 3 has a small one, and its
// answers are lost until the first pause.
type losing struct {
	*groups
	paused atomic.Bool
}

func (l *losing) Chunks(ctx context.Context, gid shard.GID, epoch uint64, list []migrate.Place, maxBytes int) ([]byte, []machine.Chunk, error) {
	_, chunks, err := l.groups.Chunks(ctx, gid, epoch, list, maxBytes)
	switch {
	case err != nil:
		return nil, nil, err
	case gid == 2:
		chunks[0].Rows = []machine.Row{{Place: make([]byte, 8), Value: kv.Value{Data: make([]byte, maxBytes)}.Append(nil)}}
	case !l.paused.Load():
		return nil, nil, errors.New("the answer is lost")
	default:
		chunks = cut(list, 1, 0)
	}
	return machine.AppendChunks(nil, chunks), chunks, nil
}

// If this fails, a shard that its donor serves no more, though nothing of it has come,
// waits until a pause is over.
func TestPauseLetsLostAnswersComeAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroups(1<<30, []shard.GID{2, 3}, []shard.GID{1, 1})
		for gid := shard.GID(2); gid <= 3; gid++ {
			_, stop := g.start(t, gid)
			defer stop()
		}
		l := &losing{groups: g}
		_, stop := g.start(t, 1, func(c *Config) {
			c.Rate, c.Donors = fixedRate(Auto), l
			c.Metrics.Paced = func(rate int64) {
				if rate == 0 {
					l.paused.Store(true)
				}
			}
			start := time.Now()
			c.Foreground = func(context.Context, []shard.GID) map[string]pace.Latencies {
				return map[string]pace.Latencies{"a": {uint64(time.Since(start).Milliseconds())}}
			}
		})
		defer stop()
		for start := time.Now(); !l.paused.Load(); pass(adaptEvery) {
			if time.Since(start) > time.Minute {
				t.Fatal("no pause")
			}
		}
		pass(lastPause + adaptEvery)
		if got := g.status(1, 1); got != migrate.Serving && got != migrate.GCing {
			t.Errorf("shard %v in a pause", got)
		}
		if got := g.status(1, 0); got != migrate.Pulling {
			t.Errorf("the large shard is %v", got)
		}
	})
}

// If this fails, shards that were asked for too early begin in every pause from then on.
func TestFreedPullsAreNew(t *testing.T) {
	r, now := newRunning(), time.Now()
	tasks := []migrate.Task{{Kind: migrate.Pull, Peer: 2, Shard: 0}, {Kind: migrate.Pull, Peer: 2, Shard: 1}}
	r.end(ended{job: r.together(tasks, 0, now), err: errors.New("refused")})
	j := r.together(tasks, 0, now.Add(time.Minute))
	if len(j.tasks) != 2 || !j.again {
		t.Fatalf("%d pulls, tried again: %v", len(j.tasks), j.again)
	}
	r.end(ended{job: j, freed: tasks[1:]})
	if j := r.together(tasks[1:], 0, now); j.again {
		t.Error("a pull that its donor answered without the shard counts as tried")
	}
}

// If this fails, a pull that has begun may lose its turn again and again, while nobody serves its shard.
func TestLimiterTakesTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pulls, pieces = 3, 20
		l, got := newLimiter(1<<20), make(chan int, pulls*pieces)
		if _, err := l.wait(t.Context(), true); err != nil {
			t.Fatal(err)
		}
		for i := range pulls {
			go func() {
				for range pieces {
					_, _ = l.wait(t.Context(), true) // fails only once the test is over
					got <- i
				}
			}()
			synctest.Wait()
		}
		var order []int
		for range pulls * pieces {
			order = append(order, <-got)
		}
		if !slices.Equal(order, slices.Repeat([]int{0, 1, 2}, pieces)) {
			t.Errorf("pieces went to %v", order)
		}
	})
}
