package stream_test

import (
	"bytes"
	"fmt"
	"testing"

	"shardkv/internal/kv"
	_ "shardkv/internal/kv/commands"
	"shardkv/internal/version"
)

type noKeys struct{ kv.View }

func (noKeys) Get(uint8, []byte) (kv.Value, bool) { return kv.Value{}, false }

// countingView counts the rows that scans visit.
type countingView struct {
	*kv.Overlay
	rows int
}

func (v *countingView) Elements(db uint8, key []byte, header kv.Value, r kv.Range, fn func(sub, value []byte) bool) {
	v.Overlay.Elements(db, key, header, r, func(sub, value []byte) bool {
		v.rows++
		return fn(sub, value)
	})
}

func TestAConsumerDoesNotScanTheOlderEntriesOfOthers(t *testing.T) {
	view, env := &countingView{Overlay: kv.NewOverlay(noKeys{})}, kv.Env{Version: version.V4, Now: 1}
	do := func(format string, args ...any) kv.Reply {
		cmd, err := kv.Parse(bytes.Fields(fmt.Appendf(nil, format, args...)))
		if err != nil {
			t.Fatal(err)
		}
		reply, writes := env.Exec(view, cmd)
		view.Apply(writes)
		return reply
	}
	expect := func(entries, rows int) {
		t.Helper()
		view.rows = 0
		if got := len(do("XPENDING s g - + 10 c").Items); got != entries || view.rows != rows {
			t.Errorf("%d entries from %d rows, want %d from %d", got, view.rows, entries, rows)
		}
	}
	for id := 1; id <= 1002; id++ {
		do("XADD s %d f v", id)
	}
	do("XGROUP CREATE s g 0")
	do("XREADGROUP GROUP g other COUNT 1000 STREAMS s >")
	do("XREADGROUP GROUP g c STREAMS s >")
	expect(2, 2)
	do("XCLAIM s g c 0 900")
	expect(3, 103)
	do("XACK s g 900")
	do("XREADGROUP GROUP g c STREAMS s 0")
	expect(2, 2)

	env.Version = version.V3 // which stores no bound
	do("XCLAIM s g c 0 5")
	env.Version = version.V4
	do("XCLAIM s g c 0 7")
	expect(4, 1001)
}
