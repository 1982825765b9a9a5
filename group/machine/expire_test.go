package machine_test

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"

	"shardkv/group/machine"
)

// scanStart records where the last scan began.
type scanStart struct {
	machine.Tx
	from []byte
}

func (s *scanStart) Scan(prefix, from []byte, fn func(row, value []byte) bool) {
	s.from = from
	s.Tx.Scan(prefix, from, fn)
}

// A Tick skips the hints that earlier ones deleted, and has the same effect as on
// a replica that restarted in between.
func TestTicksResume(t *testing.T) {
	running, restarted := oneShard(1), oneShard(1)
	for _, g := range []*group{running, restarted} {
		g.step(machine.EncodeConfigs(1000, oneShardConfig(1, 1)))
		for i := range 5 * machine.MaxHintsPerTick {
			g.set(t, i, fmt.Append(nil, i), nil, []byte("pxat"), fmt.Append(nil, 2000+i%2))
		}
	}
	tx := &scanStart{Tx: running.rows}
	for more := true; more; {
		var err error
		if restarted.machine, err = machine.Load(restarted.config, restarted.rows); err != nil {
			t.Fatal(err)
		}
		before := tx.from
		got, want := running.machine.Step(tx, machine.EncodeTick(3000)), restarted.step(machine.EncodeTick(3000))
		if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(running.rows, restarted.rows) {
			t.Fatalf("results %+v and %+v, or the rows, differ", got, want)
		}
		if more = got.More; bytes.Compare(tx.from, before) <= 0 {
			t.Errorf("a scan begins at %x after one at %x", tx.from, before)
		}
	}
}
