package kv

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"

	"shardkv/internal/version"
)

// checkCuts ends a command after each row that it reads or writes, as a budget may. It must
// then be deferred without writes, or have its usual outcome.
func checkCuts(t *testing.T, v View, c Command) {
	spec := c.Op.Spec()
	if spec.Run == nil || !c.IsWrite() {
		return
	}
	run := func(most allowance) (*Stage, Reply, []Write) {
		s := call{view: v, Op: c.Op, Args: c.Args, Now: 1000, Limits: latest}.stage(c)
		s.most = most
		reply, writes := s.run(spec)
		return s, reply, writes
	}
	whole, want, wantWrites := run(allowance{})
	used := whole.cost()
	for cut := 1; cut < min(max(used.read, used.write), 120*RowOverhead); cut += RowOverhead {
		for _, most := range []allowance{{cut, MaxWrite}, {MaxScan, cut}} {
			_, got, writes := run(most)
			same := bytes.Equal(got.Append(nil), want.Append(nil)) && reflect.DeepEqual(writes, wantWrites)
			within := used.read <= most.read && used.write <= most.write
			if deferred := got.Code() == Deferred && len(writes) == 0; !same && (within || !deferred) || same && !within && want.Kind != Error {
				t.Fatalf("%s %q within %v answers %v with %d writes", c.Name(), c.Args, most, got, len(writes))
			}
		}
	}
}

// Random arguments seldom reach these paths.
func TestBudgetEndsCommandsAnywhere(t *testing.T) {
	o := NewOverlay(nil)
	for i := range 12 {
		runLine(t, o, "RPUSH l %d x", i)
		runLine(t, o, "SADD s %d m*%d", i, 600+i)
		runLine(t, o, "ZADD z %d %d 1 m*%d", i, i, 600+i)
		runLine(t, o, "XADD x %d f v", i+1)
	}
	runLine(t, o, "XGROUP CREATE x g 0")
	runLine(t, o, "XREADGROUP GROUP g a COUNT 8 STREAMS x >")
	runLine(t, o, "XDEL x 3")
	for _, line := range []string{
		"LREM l 0 x", "LINSERT l BEFORE 5 y", "LTRIM l 3 -4", "LTRIM l 1 2", "LPOP l 9", "LMOVE l l LEFT RIGHT", "LSET l 7 y",
		"SPOP s 5", "SPOP s 22", "SPOP s 99", "SUNIONSTORE s s s", "SINTERSTORE t s s", "SDIFFSTORE t s u", "SMOVE s t 1", "SREM s m*601 2",
		"ZREMRANGEBYRANK z 2 9", "ZREMRANGEBYRANK z 1 -2", "ZREMRANGEBYSCORE z 1 1", "ZREMRANGEBYLEX z - +", "ZPOPMIN z 9", "ZPOPMAX z 20",
		"ZRANGESTORE y z 0 -1", "ZUNIONSTORE z 2 z s", "ZINTERSTORE y 2 z s", "ZDIFFSTORE y 2 z s", "ZADD z 5 m*601 1 m*650", "ZREM z m*602 1",
		"XTRIM x MAXLEN 2", "XTRIM x MINID 5", "XADD x MAXLEN 3 * f v", "XDEL x 1 12", "XREADGROUP GROUP g b STREAMS x >", "XREADGROUP GROUP g a STREAMS x 0",
		"XAUTOCLAIM x g b 0 0", "XCLAIM x g b 0 1 2 3 4", "XACK x g 1 2", "XGROUP DELCONSUMER x g a", "XGROUP DESTROY x g", "XSETID x 99",
		"RENAME z y", "COPY x y", "MOVE l 1", "SORT l ALPHA STORE y", "SORT z ALPHA STORE y",
	} {
		c, err := Parse(fields(t, line))
		if err != nil {
			t.Fatal(line, err)
		}
		checkCuts(t, o, c)
	}
}

// scanCounter counts the rows that scans of a view yield.
type scanCounter struct {
	View
	rows int
}

func (v *scanCounter) Elements(db uint8, key []byte, header Value, r Range, fn func(sub, value []byte) bool) {
	v.View.Elements(db, key, header, r, func(sub, value []byte) bool {
		v.rows++
		return fn(sub, value)
	})
}

// If this fails, a search of a long list wastes a whole budget or room before it starts again,
// or the logs of version 8 have another outcome.
func TestSearchGivesUpEarly(t *testing.T) {
	const size = 4096 - 8 - RowOverhead // each row counts 4 KiB
	o := NewOverlay(nil)
	for i := range 1100 {
		runLine(t, o, "RPUSH long %0*d", size, i)
		if i < 1000 {
			runLine(t, o, "RPUSH fitting %0*d", size, i)
		}
	}
	for _, tc := range []struct {
		format   string
		element  int
		version  version.Cluster
		room     Room
		mostRows int
		givesUp  bool
	}{
		{"LREM long 1 %0*d", 100, version.V9, 0, 101, false},
		{"LREM long -1 %0*d", 1000, version.V9, 0, 100, false},
		{"LREM long 1 %0*d", 1000, version.V9, 0, 140, true},
		{"LREM long 1 %0*d", 1000, version.V8, 0, 1001, false},
		{"LREM fitting 1 %0*d", 999, version.V9, 0, 1000, false},
		{"LPOS long %0*d", 50, version.V9, MediumRoom, 51, false},
		{"LPOS long %0*d", 400, version.V9, MediumRoom, 65, true},
		{"LPOS long %0*d MAXLEN 500", 400, version.V9, MediumRoom, 401, false},
		{"LPOS long %0*d", 1099, version.V9, FullRoom, 1100, false},
	} {
		c, err := Parse(bytes.Fields(fmt.Appendf(nil, tc.format, size, tc.element)))
		if err != nil {
			t.Fatal(err)
		}
		c.Room = tc.room
		env, view := Env{Version: tc.version, Now: 1000}, &scanCounter{View: o}
		if c.IsWrite() {
			env.Budget = new(NewBudget(tc.version))
		}
		reply, _ := env.Exec(view, c)
		gaveUp := reply.Code() == Deferred || reply.Exceeds(tc.room)
		if gaveUp != tc.givesUp || !gaveUp && reply.Int == 0 || view.rows > tc.mostRows {
			t.Errorf("%+v: %d rows, and the reply %d %q", tc, view.rows, reply.Int, reply.Data)
		}
	}
}
