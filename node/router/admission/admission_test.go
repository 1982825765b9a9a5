package admission

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
)

const (
	timeout = 5 * time.Second
	weight  = 100 // of each request
)

// crowd is clients that each repeat a request to group 1, also at once after a refusal.
type crowd struct {
	c           *Controller
	otherGroups shard.GID    // that each request needs too
	serve       func()       // one message
	done        atomic.Int64 // requests
	refused     atomic.Int64
	early       atomic.Int64 // refusals without a wait
	slow        atomic.Int64 // messages that took over a second
}

func (cr *crowd) request(ctx context.Context) {
	var t Ticket
	for group := range cr.otherGroups + 1 {
		t.Add(1+group, Writes, weight)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	start := time.Now()
	if _, ok := cr.c.Enter(ctx, &t); !ok {
		if ctx.Err() != context.Canceled {
			cr.refused.Add(1)
		}
		if ctx.Err() == nil && time.Since(start) == 0 {
			cr.early.Add(1)
		}
		return
	}
	defer t.Leave()
	sent := time.Now()
	for group := range cr.otherGroups + 1 {
		defer cr.c.Time(1+group, Writes, sent).End(true)
	}
	cr.serve()
	cr.done.Add(1)
	if time.Since(sent) > time.Second {
		cr.slow.Add(1)
	}
}

// run lets all clients begin at once, and hang up after some time.
func (cr *crowd) run(clients int, length time.Duration) {
	ctx, hangUp := context.WithCancel(context.Background())
	defer time.AfterFunc(length, hangUp).Stop()
	var wg sync.WaitGroup
	for range clients {
		wg.Go(func() {
			for ctx.Err() == nil {
				cr.request(ctx)
			}
		})
	}
	wg.Wait()
}

// inTurn is a group that serves one message at a time.
func inTurn(cost time.Duration) func() {
	turn := make(chan struct{}, 1)
	return func() {
		turn <- struct{}{}
		<-time.After(cost)
		<-turn
	}
}

func TestOverloadOnlySlows(t *testing.T) {
	const cost, length = 5 * time.Millisecond, 30 * time.Second
	for _, queued := range []time.Duration{4 * time.Second, 8 * time.Second, 20 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			cr := &crowd{c: New(timeout), serve: inTurn(cost)}
			cr.run(int(queued/cost), length)
			done, refused, early := cr.done.Load(), cr.refused.Load(), cr.early.Load()
			if done < int64(length/cost)*99/100 || cr.slow.Load() > 0 {
				t.Errorf("%v queued: %d done, of which %d took over a second", queued, done, cr.slow.Load())
			}
			warnings := strings.Join(cr.c.Warnings("a"), "")
			if queued < timeout && (refused > 0 || warnings != "") {
				t.Errorf("%v queued: %d refused; %q", queued, refused, warnings)
			}
			if queued > timeout && (early < done/2/admissionsPerRefusal || early > done/admissionsPerRefusal || !strings.Contains(warnings, "a has refused work for overloaded groups (1)")) {
				t.Errorf("%v queued: %d done and %d refused at once; %q", queued, done, early, warnings)
			}

			calm := &crowd{c: cr.c, serve: cr.serve}
			calm.run(10, warnFor+time.Second)
			if calm.refused.Load() > 0 || cr.c.Warnings("a") != nil {
				t.Errorf("after the load, %d are refused; %q", calm.refused.Load(), cr.c.Warnings("a"))
			}
			<-time.After(3 * forgetAfter)
			g := cr.c.gate(gateKey{1, Writes})
			g.mu.Lock()
			defer g.mu.Unlock()
			if g.used.Load() != 0 || g.limit.Load() != minLimit || g.tuner.running {
				t.Errorf("the gate is not at rest: %d of %d are used", g.used.Load(), g.limit.Load())
			}
		})
	}
}

// A slow disk takes as long for all writes as for one, so holding writes back would only lower the rate.
func TestSlowGroupGetsAllItsWork(t *testing.T) {
	const clients, length = 200, time.Minute
	for i, latency := range []time.Duration{100 * time.Millisecond, 600 * time.Millisecond, 2 * time.Second, 600 * time.Millisecond, 2 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			cr := &crowd{c: New(timeout), otherGroups: shard.GID(i / 3 * 4), serve: func() { <-time.After(latency) }}
			cr.run(clients, length)
			if most := clients * int64(length/latency); cr.done.Load() < most*9/10 || cr.refused.Load() > 0 {
				t.Errorf("with a latency of %v, %d of %d are done, and %d refused", latency, cr.done.Load(), most, cr.refused.Load())
			}
		})
	}
}

func TestStallRefusesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		serve, start := inTurn(time.Millisecond), time.Now()
		cr := &crowd{c: New(timeout), serve: func() {
			if time.Since(start) > time.Second {
				<-time.After(time.Until(start.Add(4 * time.Second)))
			}
			serve()
		}}
		if cr.run(1000, 10*time.Second); cr.refused.Load() > 0 {
			t.Errorf("%d are refused", cr.refused.Load())
		}
	})
}

// Requests that wait for a lock, a move or another group send no slow messages.
func TestStuckRequestsLetOthersPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, start := New(timeout), time.Now()
		var wg sync.WaitGroup
		for range 10_000 {
			wg.Go(func() {
				var stuck Ticket
				stuck.Add(1, Writes, weight)
				c.Enter(t.Context(), &stuck)
			})
		}
		synctest.Wait()
		cr := &crowd{c: c, serve: func() {}}
		if cr.request(t.Context()); cr.done.Load() != 1 || time.Since(start) > time.Second/2 {
			t.Errorf("%d done after %v", cr.done.Load(), time.Since(start))
		}
		wg.Wait()
	})
}

func TestOnlyTheFullGateRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(timeout)
		enter := func(class Class, groups ...shard.GID) shard.GID {
			var ticket Ticket
			for _, group := range groups {
				ticket.Add(group, class, minLimit)
			}
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			refusedBy, _ := c.Enter(ctx, &ticket)
			return refusedBy
		}
		enter(Writes, 2)
		defer c.Time(2, Writes, time.Time{}).End(false)
		defer time.AfterFunc(timeout/2, func() { c.Time(2, Writes, time.Time{}).End(true) }).Stop()
		if refusedBy := enter(Writes, 3, 2, 1); refusedBy != 2 {
			t.Errorf("refused by group %d", refusedBy)
		}
		start := time.Now()
		if enter(Writes, 1, 3)+enter(Reads, 2)+enter(WritesToCache(0), 2) != 0 || time.Since(start) > 0 {
			t.Error("another group or class has waited")
		}
	})
}

// A pipeline that needs a silent group must still get the replies of its other groups.
func TestSilentGroupRefusesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cr := &crowd{c: New(timeout), serve: func() { <-time.After(time.Minute) }}
		cr.run(200, 2*timeout)
		if cr.refused.Load() > 0 || cr.done.Load() != 200 {
			t.Errorf("%d are refused, and %d done", cr.refused.Load(), cr.done.Load())
		}
	})
}

// If this fails, a few hundred huge requests shut out everybody's GETs.
func TestLightRequestsPassHeavyOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cost, length = 100 * time.Millisecond, time.Minute
		heavy := &crowd{c: New(timeout), serve: inTurn(cost)}
		var wg sync.WaitGroup
		wg.Go(func() { heavy.run(200, length) })
		<-time.After(3 * timeout)

		enter := func(ticket *Ticket) bool {
			ticket.Add(1, Writes, 1)
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			_, ok := heavy.c.Enter(ctx, ticket)
			return ok
		}
		light := make([]Ticket, minLimit)
		for i := range light {
			if !enter(&light[i]) {
				t.Errorf("light request %d has waited", i)
				break
			}
		}
		if enter(new(Ticket)) {
			t.Error("light requests pass without a bound")
		}
		light[0].Leave()
		if !enter(&light[0]) {
			t.Error("a light request that has left still takes room")
		}

		wg.Wait() // The light requests stay, and must not starve the others.
		if done := heavy.done.Load(); done < int64(length/cost)*99/100 {
			t.Errorf("%d heavy requests are done", done)
		}
	})
}

// If this fails, the requests of a few groups fill the run queue, where all others wait behind them.
// A slow group takes little of the processor, and must keep its rate beside them.
func TestRunQueueStaysShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const busyGroups, busyClients, slowClients = 5, 1000, 200
		const cost, slowLatency, length = time.Millisecond, 2 * time.Second, time.Minute
		c, start, compute := New(timeout), time.Now(), inTurn(cost)
		c.yield = compute
		var busyDone, slowDone atomic.Int64
		repeat := func(group shard.GID, latency time.Duration, done *atomic.Int64) {
			for time.Since(start) < length {
				var ticket Ticket
				ticket.Add(group, Writes, weight)
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				_, ok := c.Enter(ctx, &ticket)
				cancel()
				if !ok {
					t.Errorf("group %d refuses a request", group)
					return
				}
				queuedAt := time.Now()
				compute() // A message is seen only once it leaves.
				message := c.Time(group, Writes, queuedAt)
				wake.Sleep(t.Context(), latency)
				message.End(true)
				ticket.Leave()
				done.Add(1)
			}
		}
		var wg sync.WaitGroup
		for client := range busyClients {
			wg.Go(func() { repeat(shard.GID(1+client%busyGroups), 0, &busyDone) })
		}
		for range slowClients {
			wg.Go(func() { repeat(busyGroups+1, slowLatency, &slowDone) })
		}
		var longest time.Duration
		for time.Since(start) < length {
			readyAt := time.Now()
			compute()
			longest = max(longest, time.Since(readyAt))
		}
		if longest > 3*maxTarget || busyDone.Load() < int64(length/cost)*8/10 {
			t.Errorf("a bystander has waited %v for the processor, and %d requests are done", longest, busyDone.Load())
		}
		if most := slowClients * int64(length/slowLatency); slowDone.Load() < most*7/10 {
			t.Errorf("the slow group has done %d of %d requests", slowDone.Load(), most)
		}
		wg.Wait()
		<-time.After(3 * forgetAfter) // for the last ticks
	})
}

// Its next gate may be full of requests that the first has just released, and cannot know yet that it is only slow.
func TestLongWaitForASlowGroupIsTheLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(timeout)
		var ahead [2]Ticket
		var last Ticket
		for i := range ahead {
			group := shard.GID(1 + i)
			ahead[i].Add(group, Writes, minLimit)
			c.Enter(t.Context(), &ahead[i])
			defer c.Time(group, Writes, time.Time{}).End(false) // Its limit stays until this ends.
			time.AfterFunc(timeout/2, func() { c.Time(group, Writes, time.Time{}).End(true) })
			last.Add(group, Writes, minLimit)
		}
		time.AfterFunc(timeout*4/5, ahead[0].Leave)
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		if refusedBy, ok := c.Enter(ctx, &last); !ok {
			t.Errorf("refused by group %d", refusedBy)
		}
	})
}
