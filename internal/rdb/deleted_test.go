package rdb

import (
	"errors"
	"strings"
	"testing"

	"shardkv/internal/kv"
)

// The visitor never sees deleted entries, so only the decoder can bound the work that they cause.
func TestDeletedEntriesCountTowardsTheLimit(t *testing.T) {
	const deleted = 100
	node := pack("0 100 1 f 0" + strings.Repeat(" 3 0 0 v 4", deleted))
	payload := seal("\x15\x01\x10" + rawID + node + emptyStream[2:] + "\x00")
	for limit, want := range map[uint64]error{kv.MaxTxBytes: nil, deleted * kv.RowOverhead: ErrExpands} {
		err := func() (err error) {
			defer catch(&err)
			d := openPayload(payload, func([][]byte) error { return nil })
			d.maxExpanded = limit
			d.stream(d.byte())
			return nil
		}()
		if !errors.Is(err, want) {
			t.Errorf("with a limit of %d: got %v, want %v", limit, err, want)
		}
	}
}
