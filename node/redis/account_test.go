package redis

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/testsize"
	"shardkv/node/local/budget"
	"shardkv/node/redis/clientio"
)

// Many clients that pipeline reads of large values and read no reply take no
// more than the total together, whatever each may take; they are closed in the
// end, and somebody who reads is served all the time.
func TestOutputsOfAllClients(t *testing.T) {
	t.Parallel()
	const total = 8 << 20
	f := newFake()
	f.data["big"] = kv.Value{Data: make([]byte, 100_000)}
	reg := prometheus.NewRegistry()
	s := serve(t, f, func(c *Config) {
		c.Budget, c.OutputLimit, c.WriteTimeout, c.Registerer = budgetOf(total), 4<<20, 2*time.Second, reg
	})
	reader := dial(t, s)
	var gone atomic.Int32
	const greedy = 16
	for range greedy {
		k := dial(t, s)
		go func() {
			for {
				if _, err := k.Write([]byte(frame("GET", "big"))); err != nil {
					gone.Add(1)
					return
				}
			}
		}()
	}
	var most int64
	deadline := time.After(patience)
	for most = s.pool.Used(); gone.Load() < greedy/2; most = max(most, s.pool.Used()) {
		select {
		case <-deadline:
			t.Fatalf("%d of %d greedy clients closed, %d bytes held", gone.Load(), greedy, s.pool.Used())
		default:
		}
		if reader.ask("GET", "big") != string(make([]byte, 100_000)) {
			t.Fatal("a client that reads is not served")
		}
		<-time.After(testsize.Pick(10*time.Millisecond, 0)) // without a pause this loop keeps a core busy
	}
	// One batch of each may pass the limit before it is looked at.
	if most > total+greedy*clientio.BatchReplies {
		t.Errorf("%d bytes held, %d allowed", most, total)
	}
	if v := values(t, reg); v["shardkv_redis_evicted_clients_total"]+v["shardkv_redis_slow_readers_total"] < greedy/2 {
		t.Errorf("the closed clients were not counted: %v", v)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if n := s.pool.Used(); n != 0 {
		t.Errorf("%d bytes are held for nobody", n)
	}
}

// The largest holder goes, not the one that passes the limit.
func TestEvictsTheLargest(t *testing.T) {
	reg := prometheus.NewRegistry()
	s := serve(t, newFake(), func(c *Config) { c.Budget, c.Registerer = budgetOf(1_000_000), reg })
	for range 3 {
		if dial(t, s).ask("PING") != "PONG" {
			t.Fatal("no answer")
		}
	}
	all := s.clients.All()
	all[0].IO.Account.Charge(300_000)
	all[1].IO.Account.Charge(600_000)
	all[2].IO.Account.Charge(200_000)
	eventually(t, "the largest is gone", func() bool { return len(s.clients.All()) == 2 })
	all[1].IO.Account.Release(600_000) // what it held counts no more
	if left := s.clients.All(); left[0] != all[0] || left[1] != all[2] || s.pool.Used() != 500_000-2*budget.Allowance {
		t.Errorf("left are %d and %d, with %d bytes", left[0].ID, left[1].ID, s.pool.Used())
	}
	if n := values(t, reg)["shardkv_redis_evicted_clients_total"]; n != 1 {
		t.Errorf("%v evicted clients counted", n)
	}
	all[0].IO.Account.Release(300_000)
	all[2].IO.Account.Release(200_000)
}

// Clients that send all but the end of a large command take no more than the total
// together. They are closed once others wait, and those are served.
func TestHalfSentCommandsAreBounded(t *testing.T) {
	t.Parallel()
	const total, stalled = 8 << 20, 8
	s := serve(t, newFake(), func(c *Config) { c.Budget = budgetOf(total) })
	command := frame("ECHO", strings.Repeat("v", 1_000_000))
	for range stalled {
		k := dial(t, s)
		go k.Write([]byte(command[:len(command)-1])) // fails if it is closed meanwhile
	}
	eventually(t, "they fill the pool", func() bool { return s.pool.Used() > total/2 })
	if dial(t, s).ask("PING") != "PONG" {
		t.Error("a small command is not served")
	}
	eventually(t, "some are closed", func() bool {
		if n := s.pool.Used(); n > total {
			t.Fatalf("%d bytes are held", n)
		}
		return len(s.clients.All()) < stalled
	})
	if got := dial(t, s).ask("ECHO", strings.Repeat("v", 1_000_000)); len(got) != 1_000_000 {
		t.Errorf("a whole command got %.40q", got)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if n := s.pool.Used(); n != 0 {
		t.Errorf("%d bytes are held for nobody", n)
	}
}

// Large commands that do not fit together are read in turn, and no client is closed.
func TestLargeCommandsTakeTurns(t *testing.T) {
	s := serve(t, newFake(), func(c *Config) { c.Budget = budgetOf(4 << 20) })
	var wg sync.WaitGroup
	command := []byte(frame("ECHO", strings.Repeat("v", 1_000_000)))
	for range 32 {
		k := dial(t, s)
		wg.Go(func() {
			k.Write(command)
			if got, err := readReply(k.r); len(got) != 1_000_000 {
				t.Errorf("got %.40q, %v", got, err)
			}
		})
	}
	wg.Wait()
}

// budgetOf returns a budget in which all clients together may hold so many bytes.
func budgetOf(clients int64) budget.Budget {
	return budget.New(budget.Limits{Clients: clients, Work: budget.DefaultWork})
}
