package txnload

import (
	"io"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

// expect requires an error that contains want, or none if want is empty.
func expect(t *testing.T, input string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%s: got %v, want %q", input, err, want)
	}
}

func TestCheckBank(t *testing.T) {
	for snapshot, want := range map[string]string{
		"50 150 100 100 100 100 1 0 0":  "",
		"50 150 100 100 100 100 1 0 1":  "",
		"50 100 100 100 100 100 1 0 0":  "balances",
		"-1 201 100 100 100 100 1 0 0":  "balances",
		"100 100 100 100 100 100 0 0 0": "0 transfers",
		"50 150 100 100 100 100 2 0 1":  "3 transfers",
		"nil 200 100 100 100 100 1 0 0": "9 numbers",
		"":                              "9 numbers",
	} {
		var reply []any
		for value := range strings.FieldsSeq(snapshot) {
			reply = append(reply, value)
		}
		expect(t, snapshot, checkBank("MGET", reply, 1, 2), want)
	}
}

func TestCheckSkew(t *testing.T) {
	expect(t, "serial", checkSkew([][]int64{{1, 4}, {2}}), "")
	expect(t, "skewed", checkSkew([][]int64{{1, 2}, {2}}), "both committed 2")
}

func TestCheckFields(t *testing.T) {
	values := []any{nil, "7", distantExpiry}
	expect(t, "whole", checkFields([]any{int64(2), values, []any{-2, 7, distantExpiry}}), "")
	expect(t, "miscounted", checkFields([]any{int64(3), values, []any{-2, 7, distantExpiry}}), "HLEN is 3")
	expect(t, "time lost", checkFields([]any{int64(2), values, []any{-2, -1, distantExpiry}}), "expires at -1")
	expect(t, "field lost", checkFields([]any{int64(1), values[:2], []any{-2, 7}}), "is lost")
}

func TestCheckQueue(t *testing.T) {
	pushed := map[string]harness.Outcome{"a": harness.OK, "b": harness.OK, "unknown": harness.Unknown, "refused": harness.Refused}
	for found, want := range map[string]string{
		"a b unknown":  "",
		"a":            "",
		"unknown":      "2 elements are missing",
		"a b a":        "twice",
		"a b refused":  "refused or never sent",
		"a b invented": "refused or never sent",
	} {
		expect(t, found, checkQueue("list", pushed, strings.Fields(found), 1), want)
	}
}

func TestIdle(t *testing.T) {
	w := workload{name: "list", operations: []operation{{name: "push"}, {name: "pop"}}}
	l := &Load{workloads: []workload{w}, progress: Progress{Effects: map[string]int{}}}
	for range minEffects {
		l.count(w, w.operations[0], true, false)
		l.count(w, w.operations[1], false, false)
		l.count(w, w.operations[1], true, true)
	}
	if got := l.Idle(Progress{}); !slices.Equal(got, []string{"list/pop"}) {
		t.Errorf("since the start: %v", got)
	}
	if got := l.Idle(l.Progress()); !slices.Equal(got, []string{"list", "list/pop"}) {
		t.Errorf("since now: %v", got)
	}
}

func TestCheckPipelines(t *testing.T) {
	a, both := []string{"a"}, []string{"a", "b"}
	sent := [][]push{{
		{"x", both, harness.OK, []any{int64(1), int64(1)}}, {"y", a, harness.OK, []any{int64(2)}},
		{"unknown", both, harness.Unknown, nil}, {"refused", a, harness.Refused, nil},
	}}
	for lists, want := range map[string]string{
		"x y, x":                 "",
		"x y unknown, x unknown": "",
		"x y unknown, x":         "half executed",
		"x y refused, x":         "refused, but executed",
		"x y y, x":               "twice",
		"x, x":                   "found at []",
		"y x, x":                 "found at [2 1]",
		"x y z, x":               "never sent",
	} {
		one, two, _ := strings.Cut(lists, ",")
		expect(t, lists, checkPipelines(sent, map[string][]string{"a": strings.Fields(one), "b": strings.Fields(two)}), want)
	}
	swapped := [][]push{{{"x", a, harness.OK, []any{int64(2)}}, {"y", a, harness.OK, []any{int64(1)}}}}
	expect(t, "swapped", checkPipelines(swapped, map[string][]string{"a": {"y", "x"}}), "overtook")
}

func TestCheckLarge(t *testing.T) {
	l := &large{outcomes: []harness.Outcome{harness.OK, harness.Refused, harness.Unknown, harness.OK}}
	seen := func(short, list, long int) []any { return []any{tag(short), []any{tag(list)}, tag(long)} }
	for name, test := range map[string]struct {
		items []any
		least int
		legal bool
	}{
		"nothing yet": {[]any{nil, []any{}, ""}, 0, true}, "lost": {[]any{nil, []any{}, ""}, 1, false},
		"newest": {seen(4, 4, 4), 4, true}, "stale": {seen(1, 1, 1), 4, false},
		"late": {seen(3, 3, 3), 4, true}, "refused": {seen(2, 2, 2), 1, false},
		"other list": {seen(4, 1, 4), 1, false}, "other string": {seen(4, 4, 1), 1, false},
		"short list": {[]any{tag(4), []any{}, tag(4)}, 1, false},
	} {
		if err := l.check(name, test.items, 1, 1, test.least); (err == nil) != test.legal {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestCheckCopies(t *testing.T) {
	last := []harness.Result{{Reply: int64(1)}}
	for name, test := range map[string]struct {
		copy harness.Result
		want string
	}{
		"the same":        {last[0], ""},
		"timed out":       {harness.Result{Err: harness.ServerError("TIMEOUT outcome unknown")}, ""},
		"lost connection": {harness.Result{Err: io.EOF}, ""},
		"ran again":       {harness.Result{Reply: int64(2)}, "copies of"},
		"nil":             {harness.Result{}, "copies of"},
		"refused":         {harness.Result{Err: harness.ServerError("ONCE another command")}, "copies of"},
	} {
		expect(t, name, checkCopies([][]string{{"INCR", "k"}}, [][]harness.Result{{test.copy}, last, nil}, last), test.want)
	}
}
