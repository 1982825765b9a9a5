package router

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/peers/rpc"
	"shardkv/node/router/delivery"
	"shardkv/node/router/reads"
	"shardkv/node/router/segment"
)

func repeat(n int, line func(i int) string) (lines []string) {
	for i := range n {
		lines = append(lines, line(i))
	}
	return lines
}

// Batches are bounded by commands and bytes; commands that return old values
// travel alone; one that is larger than a message does, too.
func TestBatchLimits(t *testing.T) {
	small := func(s int) func(int) string {
		return func(i int) string { return fmt.Sprintf("SET %s %d", key(s, "k"), i%10) }
	}
	again := func(int) string { return "PERSIST " + key(1, "k") } // writes a value of unknown size
	big := func(i int) string { return "SET " + key(1, "big") + " " + strings.Repeat("x", 400_000) }
	tests := map[string]struct {
		lines []string
		want  string // commands of each batch, a message in brackets
	}{
		"commands":      {repeat(600, small(1)), "[[256] [256] [88]]"},
		"bytes":         {repeat(5, big), "[[2] [2] [1]]"},
		"weight":        {repeat(100, again), "[[63] [37]]"},
		"alone":         {[]string{"SET " + key(1, "k") + " 1", "GETSET " + key(1, "k") + " 2", "GETDEL " + key(1, "k"), "SET " + key(1, "k") + " 3 GET", "INCR " + key(1, "k")}, "[[1] [1] [1] [1] [1]]"},
		"two of a kind": {append(repeat(200, small(1)), repeat(100, small(3))...), "[[200] [100]]"},
		"large": {[]string{"SET " + key(1, "k") + " 1", "MSET " + strings.Join(repeat(3, func(i int) string {
			return fmt.Sprintf("%s%d %s", key(1, "m"), i, strings.Repeat("y", 900_000))
		}), " "), "SET " + key(1, "k") + " 2"}, "[[1] [1] [1]]"},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFake()
				r := open(t, f, nil)
				defer end(t, r)
				for _, got := range do(t, r.Conn(), test.lines...) {
					if strings.HasPrefix(got, "-") {
						t.Fatal(got)
					}
				}
				var sizes [][]int
				calls := f.calls() // those of two shards leave side by side
				slices.SortStableFunc(calls, func(a, b attempt) int { return int(a.batches[0].Shard) - int(b.batches[0].Shard) })
				for _, a := range calls {
					var message []int
					for _, b := range a.batches {
						message = append(message, len(b.Commands))
					}
					sizes = append(sizes, message)
				}
				if got := fmt.Sprint(sizes); got != test.want {
					t.Fatalf("%s, want %s", got, test.want)
				}
			})
		})
	}
}

// While a few messages are on their way to another node the next one fills with the batches
// of many lanes; a lane has one batch on its way per shard.
func TestCoalescing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		const delay = 5 * time.Millisecond
		f.fate = func(int, attempt) fate { return fate{delay: delay} }
		r := open(t, f, func(c *Config) { c.Lanes = 64 })
		defer end(t, r)
		var wg sync.WaitGroup
		for i := range 64 {
			wg.Go(func() { expect(t, do(t, r.Conn(), fmt.Sprintf("SET %s%d v", key(1, "k"), i)), "OK") })
			synctest.Wait() // it is on its way, or waits
		}
		wg.Wait()
		calls, sizes := f.calls(), []int(nil)
		for _, c := range calls {
			sizes = append(sizes, len(c.batches))
		}
		if want := append(slices.Repeat([]int{1}, delivery.RemoteFlights), 64-delivery.RemoteFlights); !slices.Equal(sizes, want) {
			t.Fatalf("messages of %v batches, want %v", sizes, want)
		}
		narrow := open(t, f, func(c *Config) { c.Lanes, c.Origin = 1, testOrigin+1 })
		defer end(t, narrow)
		for i := range 64 {
			wg.Go(func() { expect(t, do(t, narrow.Conn(), fmt.Sprintf("SET %s%d w", key(1, "k"), i)), "OK") })
			if i == 0 {
				synctest.Wait()
			}
		}
		wg.Wait()
		calls = f.calls()[len(calls):]
		if len(calls) != 2 || len(calls[1].batches) != 1 || len(calls[1].batches[0].Commands) != 63 {
			t.Fatalf("%d messages", len(calls))
		}
	})
}

// If this fails, a message that hangs holds up the few writes behind it.
func TestNoWriteWaitsForASlowMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		f.fate = script(fate{delay: time.Second})
		r := open(t, f, func(c *Config) { c.Lanes = 2 })
		defer end(t, r)
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() { expect(t, do(t, r.Conn(), "SET "+key(1, "k")+" x"), "OK") })
		synctest.Wait()
		begin := time.Now()
		expect(t, do(t, r.Conn(), "SET "+key(1, "l")+" x"), "OK")
		if took := time.Since(begin); took != 0 {
			t.Errorf("a write behind it took %v", took)
		}
	})
}

// Reads wait for the message on its way, unless they are many:
// the machine then pays for few messages, and a slow one delays few reads.
func TestCoalescingReads(t *testing.T) {
	const here, there, delay = 0, 1, 10 * time.Millisecond // shards
	for _, s := range []int{there, here} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake()
			var mu sync.Mutex
			var sizes []int
			f.onRead = func(_ int, reads []group.Read) ([]group.ReadReply, error, bool) {
				mu.Lock()
				sizes = append(sizes, len(reads))
				mu.Unlock()
				<-time.After(delay)
				return nil, nil, false
			}
			r := open(t, f, nil)
			defer end(t, r)
			for _, clients := range []int{reads.FillReads, 3 * reads.FillReads} {
				sizes = nil
				begin := time.Now()
				var wg sync.WaitGroup
				for i := range clients {
					wg.Go(func() { expect(t, do(t, r.Conn(), "GET "+key(s, "k")), "nil") })
					if i == 0 {
						synctest.Wait() // it is on its way
					}
				}
				wg.Wait()
				n, took := len(sizes), time.Since(begin)
				few := n >= 2 && n <= 1+clients/reads.FillReads && sizes[0] == 1 && sizes[1] >= min(clients-1, reads.FillReads)
				if !few || took > 2*delay || clients == reads.FillReads && took == delay {
					t.Errorf("shard %d: %d reads went in messages of %v, %v", s, clients, sizes, took)
				}
			}
		})
	}
}

// If this fails, what a full message had no room for waits for its answer.
func TestFullMessagesLeaveTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = 10 * time.Millisecond
		f := newFake()
		f.fate = func(int, attempt) fate { return fate{delay: delay} }
		f.onRead = func(int, []group.Read) ([]group.ReadReply, error, bool) {
			<-time.After(delay)
			return nil, nil, false
		}
		r := open(t, f, nil)
		defer end(t, r)
		for _, command := range []string{"SET %s v", "GET %s"} {
			for _, s := range []int{0, 1} { // of the group that this node leads, and of the other
				lines := repeat(2*segment.MaxBatchCommands, func(i int) string {
					return fmt.Sprintf(command, key(s+i/segment.MaxBatchCommands*2, "k"))
				})
				begin := time.Now()
				do(t, r.Conn(), lines...)
				if took := time.Since(begin); took != delay {
					t.Errorf("%d times %q on shard %d and the next of its group: %v", len(lines), command, s, took)
				}
			}
		}
	})
}

// The same after an election, when all queues of a group have something to send at once.
func TestManyQueuesLeaveTogether(t *testing.T) {
	for _, c := range []struct {
		name             string
		queues, commands int
	}{
		{"a message does not even look at the last", segment.MaxBatchCommands + 1, 1},
		{"a message has room for half of the last", 2, 2 * segment.MaxBatchCommands / 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			const delay = 10 * time.Millisecond
			f := newFake()
			f.leaders[2] = ""
			f.fate = func(int, attempt) fate { return fate{delay: delay} }
			r := open(t, f, func(cfg *Config) { cfg.Lanes = c.queues })
			defer end(t, r)
			lines := repeat(c.commands, func(int) string { return "SET " + key(1, "k") + " v" })
			var clients sync.WaitGroup
			for range c.queues {
				clients.Go(func() { expect(t, do(t, r.Conn(), lines...), slices.Repeat([]string{"OK"}, c.commands)...) })
				synctest.Wait() // or the next may find the same queue idle
			}
			<-time.After(time.Second)
			f.change(func() { f.leaders[2] = "n2" })
			begin := time.Now()
			clients.Wait()
			if took := time.Since(begin); took >= 2*delay {
				t.Errorf("%s queue: %v", c.name, took)
			}
		})
	}
}

// Reads are repeated until they succeed, a message's rest is asked for again,
// and each reply belongs to its command.
func TestReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		r := open(t, f, nil)
		defer end(t, r)
		c := r.Conn()
		var gets, want []string
		for i := range 40 {
			k := key(i%4, fmt.Sprint("k", i))
			expect(t, do(t, c, fmt.Sprintf("SET %s v%d", k, i)), "OK")
			gets, want = append(gets, "GET "+k), append(want, fmt.Sprint("v", i))
		}
		f.readMax = 3
		f.onRead = func(n int, _ []group.Read) ([]group.ReadReply, error, bool) {
			switch n % 5 {
			case 1:
				return nil, errBroken, true
			case 2:
				return nil, &rpc.NotLeaderError{}, true
			case 3:
				return nil, nil, true // no reply at all is no answer
			}
			return nil, nil, false
		}
		expect(t, do(t, c, gets...), want...)
		f.change(func() { f.moving[1] = true })
		wait := later(time.Second, func() { f.change(func() { f.moving[1] = false }) })
		expect(t, do(t, c, gets...), want...)
		wait()
		if r.cfg.Pending.Stats().Used != 0 {
			t.Fatal("something is counted as waiting")
		}
	})
}

// An MGET whose values are too many ends before all of them are read, whether they
// are in many shards or many in each.
func TestTooLargeMGetEndsEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		r := open(t, f, nil)
		defer end(t, r)
		asked, value := map[shard.ID]bool{}, make([]byte, 1_000_000)
		f.onRead = func(_ int, reads []group.Read) ([]group.ReadReply, error, bool) {
			f.mu.Lock()
			defer f.mu.Unlock()
			var replies []group.ReadReply
			for _, q := range reads {
				asked[q.Shard] = true
				values := slices.Repeat([]kv.Reply{{Kind: kv.Bulk, Data: value}}, len(q.Command.Args))
				replies = append(replies, group.ReadReply{Reply: kv.Reply{Kind: kv.Array, Items: values}})
			}
			return replies, nil, true
		}
		for each, most := range map[int]int{40: mgetSlice / 40, 100: 1} {
			clear(asked)
			line := "MGET"
			for s := range testShards {
				line += strings.Repeat(" "+key(s, "k"), each)
			}
			expect(t, doWith(t, r.Conn(), inPieceMode, line), "-ERR")
			if len(asked) != most {
				t.Errorf("%d MB in each shard: %d of %d shards were read, want %d", each, len(asked), testShards, most)
			}
		}
	})
}

// Closing answers everything that waits: in doubt or not executed.
func TestClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		f.fate = func(_ int, a attempt) fate { return fate{err: errBroken, hang: a.gid == 2} }
		f.moving[2] = true
		r := open(t, f, nil)
		waits := []func(){
			later(0, func() { expect(t, do(t, r.Conn(), "SET "+key(1, "k")+" v"), "-TIMEOUT") }),
			later(0, func() { expect(t, do(t, r.Conn(), "GET "+key(2, "k")), "-TRYAGAIN") }),
			later(0, func() { expect(t, do(t, r.Conn(), "SET "+key(4, "k")+" v"), "-TIMEOUT") }),
		}
		<-time.After(100 * time.Millisecond)
		begin := time.Now()
		end(t, r)
		end(t, r)
		for _, wait := range waits {
			wait()
		}
		expect(t, do(t, r.Conn(), "SET "+key(1, "k")+" v", "GET "+key(1, "k")), "-TRYAGAIN", "-TRYAGAIN")
		if time.Since(begin) != 0 {
			t.Fatalf("closing took %v", time.Since(begin))
		}
	})
}

func TestConfig(t *testing.T) {
	_, err := Open(Config{Shards: -1, Timeout: -1})
	if err == nil || !strings.Contains(err.Error(), "-1 shards") || !strings.Contains(err.Error(), "no table") || !strings.Contains(err.Error(), "negative") {
		t.Fatalf("%v: not all faults are named", err)
	}
}
