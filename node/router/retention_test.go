package router

import (
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"shardkv/group"
	"shardkv/internal/kv"
	"shardkv/node/peers/rpc"
)

func countLive(values []weak.Pointer[byte]) (live int) {
	synctest.Wait()
	runtime.GC() // one cycle leaves what the pools hold
	for _, p := range values {
		if p.Value() != nil {
			live++
		}
	}
	return live
}

// If this fails, a restore or a bulk load stays in memory, outside every pool.
func TestAnsweredCommandsAreFreed(t *testing.T) {
	fates := map[string]func(int, attempt) fate{
		"executed": nil,
		"refused":  func(int, attempt) fate { return fate{err: rpc.ErrRefused} },
		"in doubt": func(int, attempt) fate { return fate{err: errBroken} },
	}
	for name, fate := range fates {
		synctest.Test(t, func(t *testing.T) {
			f := newFake()
			f.fate = fate
			r := open(t, f, nil)
			defer end(t, r)
			c := r.Conn()
			var keys []weak.Pointer[byte]
			for _, n := range []int{600, 100, 10} {
				var cmds []kv.Command
				for i := range 2 * n {
					cmd := commands(t, []string{"GET ", "DEL "}[i/n]+key(i%3, strings.Repeat("k", 64)))[0]
					cmds = append(cmds, cmd)
					keys = append(keys, weak.Make(&cmd.Args[0][0]))
				}
				c.Do(t.Context(), cmds, Options{})
			}
			<-time.After(4 * DefaultTimeout)
			f.change(func() { f.attempts = nil })
			if live := countLive(keys); live > 0 {
				t.Errorf("%s: %d of %d commands are live", name, live, len(keys))
			}
			c.Close()
		})
	}
}

func TestIdleConnectionHoldsNoReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		var values []weak.Pointer[byte]
		f.onRead = func(_ int, reads []group.Read) ([]group.ReadReply, error, bool) {
			value := make([]byte, 1000)
			values = append(values, weak.Make(&value[0]))
			return []group.ReadReply{{Reply: kv.Reply{Kind: kv.Bulk, Data: value}}}, nil, true
		}
		r := open(t, f, nil)
		defer end(t, r)
		c := r.Conn()
		defer c.Close()
		do(t, c, "GET k", "GET k", "GET k")
		do(t, c, "GET k")
		c.EndPipeline()
		if live := countLive(values); live > 0 {
			t.Errorf("%d of %d replies are live", live, len(values))
		}
	})
}

func TestRepliesOutliveEndPipeline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := open(t, newFake(), nil)
		defer end(t, r)
		c := r.Conn()
		defer c.Close()
		replies := c.Do(t.Context(), commands(t, "SET k value", "GET k"), Options{})
		c.EndPipeline()
		if got := string(replies[1].Data); got != "value" {
			t.Errorf("GET has the reply %q after EndPipeline, want it kept until the next Do", got)
		}
	})
}
