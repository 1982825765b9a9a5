package rediscopy

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
)

func TestTrackerIsBounded(t *testing.T) {
	tr := &tracker{names: map[string]struct{}{}}
	tr.ctx, tr.fail = context.WithCancelCause(t.Context())
	name := strings.Repeat("x", 1<<20)
	for i := 0; !tr.halfFull(); i++ {
		tr.add(name+strconv.Itoa(i), name)
	}
	if names, err := tr.take(); err != nil || len(names) != maxChangedBytes/2>>20 || tr.halfFull() {
		t.Fatal(len(names), err)
	}
	for i := range maxChangedBytes >> 20 {
		tr.add(name + strconv.Itoa(i))
	}
	if _, err := tr.take(); !errors.Is(err, errOverflow) {
		t.Fatal(err)
	}
}
