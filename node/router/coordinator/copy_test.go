package coordinator

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/local/budget"
	"shardkv/node/router/deadline"
)

// agedLocks is a slowGroup whose locks are all older than txn.StuckAfter.
type agedLocks struct{ slowGroup }

func (g agedLocks) Query(queries []txn.Query) (answers []txn.Answer, _ error) {
	<-time.After(time.Millisecond)
	g.mu.Lock()
	defer g.mu.Unlock()
	for i := range queries {
		answers = append(answers, g.m.Publish().Query(&g.rows, &queries[i], 2*txn.StuckAfter))
	}
	return answers, nil
}

// withLongList returns a coordinator whose list "source" has 30 elements, and takes 16 s to copy.
func withLongList(t *testing.T, hangAt int) *Coordinator {
	g := newOneGroup()
	c := New(1, func(ctx context.Context) txn.Cluster { return agedLocks{slowGroup{g, ctx, hangAt}} }, nil)
	t.Cleanup(c.Close)
	for range 30 {
		runLine(t.Context(), c, "RPUSH source "+strings.Repeat("x", 600_000))
	}
	return c
}

func runLine(ctx context.Context, c *Coordinator, line string) string {
	cmd, err := kv.Parse(bytes.Fields([]byte(line)))
	if err != nil {
		return err.Error()
	}
	r := Request{Keys: cmd.AllKeys(), ReadOnly: !cmd.IsWrite(), Body: func(_ context.Context, tx Tx) (kv.Reply, error) { return tx.Exec(cmd) }}
	if cmd.Has(kv.FlagKeepsSource) {
		r.Shared, r.Keys = r.Keys[:1], r.Keys[1:]
	}
	d := deadline.WithTimeout(ctx, 5*time.Second)
	defer d.Stop()
	reply, err := c.Run(d, r)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(reply.Int)
}

// If this fails, a copy holds its collection in memory, excludes other readers of its source,
// or makes those who wait for its keys time out.
func TestCopiesShareTheirSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, pool, start := withLongList(t, -1), budget.NewPool("work", 1<<30), time.Now()
		var clients sync.WaitGroup
		for _, test := range []struct {
			line, want string
			second     int // of the reply
		}{
			{"COPY source a", "1", 16}, {"COPY source b", "1", 17}, {"LLEN source", "30", 2},
			{"LLEN a", "30", 16}, {"RPUSH source x", "31", 17},
		} {
			clients.Go(func() {
				got := runLine(budget.With(t.Context(), pool.Lease(nil)), c, test.line)
				if at := int(time.Since(start).Seconds()); got != test.want || at != test.second {
					t.Errorf("%+v: %s after %d s", test, got, at)
				}
			})
			<-time.After(1100 * time.Millisecond)
		}
		if used := pool.Stats().Used; used > 2*15<<20 {
			t.Errorf("two copies hold %d bytes", used)
		}
		clients.Wait()
	})
}

// If this fails, a large transaction that has stopped is reported as overload.
func TestStoppedHolderIsStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := withLongList(t, 2)
		var copier sync.WaitGroup
		defer copier.Wait()
		copier.Go(func() { runLine(t.Context(), c, "COPY source a") })
		<-time.After(1100 * time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second) // before the copy gives up
		defer cancel()
		if got := runLine(ctx, c, "LLEN a"); got != txn.ErrStuck.Error() {
			t.Error(got)
		}
	})
}

// If this fails, a writer that has queued for long is given up before it can see the holder advance.
func TestLateWaiterFollowsTheHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := withLongList(t, -1)
		var copier sync.WaitGroup
		defer copier.Wait()
		copier.Go(func() { runLine(t.Context(), c, "COPY source a") })
		d := deadline.WithTimeout(t.Context(), 5*time.Second)
		defer d.Stop()
		<-time.After(5*time.Second - 5*time.Millisecond)
		del := kv.Command{Op: kv.OpDel, Args: [][]byte{[]byte("a")}}
		reply, err := c.Run(d, Request{Keys: del.AllKeys(), Body: func(_ context.Context, tx Tx) (kv.Reply, error) { return tx.Exec(del) }})
		if reply.Int != 1 {
			t.Errorf("deleted %d keys: %v", reply.Int, err)
		}
	})
}
