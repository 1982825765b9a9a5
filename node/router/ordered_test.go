package router

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/node/router/coordinator"
)

var inOrder = Options{Ordered: true}

func TestOrderedWritesWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		begin := time.Now()
		var sent []time.Duration
		f.fate = func(int, attempt) fate {
			sent = append(sent, time.Since(begin))
			return fate{delay: time.Second}
		}
		r := open(t, f, nil)
		defer end(t, r)
		a, b := key(1, "a"), key(2, "b")
		expect(t, doWith(t, r.Conn(), inOrder, "SET "+a+" 1", "INCR "+a, "SET "+b+" 1", "GET "+a, "INCR "+b), "OK", "2", "OK", "2", "2")
		if want := []time.Duration{0, time.Second, 2 * time.Second}; !slices.Equal(sent, want) {
			t.Errorf("sent at %v, want %v", sent, want)
		}
	})
}

// The reads of healthy groups are still answered, and the dead group is waited for only once.
func TestNoOrderedWriteFollowsAFailedOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		r := open(t, f, nil)
		defer end(t, r)
		dead, alive, c := key(1, "k"), key(2, "k"), r.Conn()
		expect(t, doWith(t, c, inOrder, "SET "+alive+" old"), "OK")
		f.change(func() { f.leaders[2] = "" })
		begin := time.Now()
		got := doWith(t, c, inOrder, "SET "+dead+" new", "SET "+alive+" new", "DEL "+alive, "GET "+alive, "GET "+dead, "GET "+alive)
		expect(t, got, "-CLUSTERDOWN", "-TRYAGAIN", "-TRYAGAIN", "old", "-CLUSTERDOWN", "old")
		if took := time.Since(begin); took > DefaultTimeout {
			t.Errorf("took %v", took)
		}
		c.EndPipeline()
		expect(t, doWith(t, c, inOrder, "GET "+dead, "SET "+alive+" new"), "-CLUSTERDOWN", "OK")
	})
}

func TestOnlyWritesThatFreeSpaceFollowOOM(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		r := open(t, f, nil)
		defer end(t, r)
		full, roomy, c := key(1, "k"), key(2, "k"), r.Conn()
		expect(t, doWith(t, c, inOrder, "SET "+roomy+" old"), "OK")
		f.fate = func(_ int, a attempt) fate {
			if a.gid == 2 {
				return fate{reply: []machine.BatchReply{{Replies: []kv.Reply{kv.ErrorReply("OOM the disk is short")}}}}
			}
			return fate{}
		}
		expect(t, doWith(t, c, inOrder, "SET "+full+" new", "SET "+roomy+" new", "GETDEL "+roomy), "-OOM", "-OOM", "old")
		if _, err := c.Run(t.Context(), coordinator.Request{}, false); err != errPipeline {
			t.Errorf("a transaction got %v", err)
		}
		expect(t, doWith(t, c, inOrder, "GETDEL "+roomy), "nil")
	})
}

// A message may be answered in part, so a read must never be sent ahead of an earlier one.
func TestOrderedReadsShareMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		r := open(t, f, nil)
		defer end(t, r)
		a, b, c, far := key(1, "a"), key(3, "b"), key(1, "c"), key(2, "far")
		expect(t, do(t, r.Conn(), "SET "+a+" a", "SET "+b+" b", "SET "+c+" c", "SET "+far+" far"), "OK", "OK", "OK", "OK")
		f.readMax = 2
		var messages []string
		f.onRead = func(_ int, reads []group.Read) ([]group.ReadReply, error, bool) {
			keys := ""
			for _, read := range reads {
				keys += string(read.Command.Args[0])
			}
			messages = append(messages, keys)
			return nil, nil, false
		}
		expect(t, doWith(t, r.Conn(), inOrder, "GET "+a, "GET "+b, "GET "+c, "GET "+far, "GET "+b), "a", "b", "c", "far", "b")
		expect(t, messages, a+b+c, c, far, b)
	})
}
