package transport

import (
	"context"
	"errors"
	"testing"
	"time"

	"shardkv/internal/version"
)

// TestNumbers sees to it that each new kind has a version.
func TestKindsWaitForTheirVersion(t *testing.T) {
	const next = version.Latest + 1
	defer func(old rule) { kindRules[KindWalk] = old }(kindRules[KindWalk])
	r := newRig(t, true)
	a, b := r.open("a", nil), r.open("b", nil)
	b.Handle(KindWalk, func(context.Context, string, []byte) ([]byte, error) { return nil, nil })
	b.HandleBulk(KindWalk, func(context.Context, string, []byte, func([]byte) error) error { return nil })
	ctx := within(t, time.Minute)
	for since, want := range map[version.Cluster]error{0: nil, version.Floor: nil, next: ErrNotSent} {
		kindRules[KindWalk].since = since
		_, asked := a.Ask(ctx, "b", KindWalk, nil)
		_, called := a.Call(ctx, "b", KindWalk, nil)
		for _, err := range []error{asked, called, a.Bulk(ctx, "b", KindWalk, nil, nil)} {
			if !errors.Is(err, want) {
				t.Errorf("a kind of version %d: %v, want %v", since, err, want)
			}
		}
	}
}
