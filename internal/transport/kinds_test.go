package transport

import (
	"context"
	"errors"
	"os"
	"regexp"
	"strconv"
	"testing"
	"time"

	"shardkv/internal/version"
)

// TestNumbers sees to it that numbers.golden has every kind.
func TestEveryKindHasARule(t *testing.T) {
	numbers, err := os.ReadFile("../../testdata/numbers.golden")
	if err != nil {
		t.Fatal(err)
	}
	var names [len(kindRules)]string
	for _, m := range regexp.MustCompile(`(?m)^transport\.Kind (\d+) (\w+)$`).FindAllStringSubmatch(string(numbers), -1) {
		number, _ := strconv.Atoi(m[1])
		names[number] = m[2]
	}
	for k, rule := range kindRules {
		if (rule.since == 0) != (names[k] == "") {
			t.Errorf("kind %d %s needs both a row in kindRules and a line in numbers.golden", k, names[k])
		}
		if rule.since == version.V1 && Kind(k) > KindRead && !rule.optional {
			t.Errorf("the first release does not serve %s: give it a version, or make it optional", names[k])
		}
	}
}

func TestKindsWaitForTheirVersion(t *testing.T) {
	r := newRig(t, true)
	b := r.open("b", nil)
	var kinds []Kind
	for k, rule := range kindRules {
		if rule.since != 0 && Kind(k) > kindUnknown {
			kinds = append(kinds, Kind(k))
			b.Handle(Kind(k), func(context.Context, string, []byte) ([]byte, error) { return nil, nil })
			b.HandleBulk(Kind(k), func(context.Context, string, []byte, func([]byte) error) error { return nil })
		}
	}
	ctx := within(t, time.Minute)
	for v := version.Oldest; v <= version.Latest; v++ {
		a := r.open("a"+strconv.Itoa(int(v)), nil)
		if err := errors.Join(a.Raise(v), b.Raise(v)); err != nil {
			t.Fatal(err)
		}
		for _, k := range kinds {
			var want error
			if v < kindRules[k].since {
				want = ErrNotSent
			}
			_, asked := a.Ask(ctx, "b", k, nil)
			_, called := a.Call(ctx, "b", k, nil)
			for _, err := range []error{asked, called, a.Bulk(ctx, "b", k, nil, nil)} {
				if !errors.Is(err, want) {
					t.Fatalf("kind %d at version %d: %v, want %v", k, v, err, want)
				}
			}
		}
	}
}
