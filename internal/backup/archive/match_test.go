package archive

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"shardkv/internal/backup"
	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
)

// matchAll restores some strings into a node that finds the key "huge" too large.
func matchAll(t *testing.T, keys []kv.Key) (counts KeyCounts, requests int32, warnings string) {
	c := newTestChain(t)
	var records []backup.Record
	for _, key := range keys {
		records = append(records, itemRecord(key, kv.String, 0, "v"))
	}
	c.add(nil, 1000, slices.Values(records))
	var calls atomic.Int32
	c.Warn = func(line string) { warnings += line }
	c.Post = func(_ context.Context, _ string, in, out any) error {
		calls.Add(1)
		_, keys, err := backup.ReadKeys(in.([]byte))
		answer := out.(*backup.KeysAnswer)
		if slices.ContainsFunc(keys, func(key []backup.Record) bool { return string(key[0].Key) == "huge" }) {
			answer.TooLarge = "a limit"
		} else {
			answer.Outcomes = slices.Repeat([]backup.Outcome{backup.KeyCreated}, len(keys))
		}
		return err
	}
	_, counts, err := RestoreKeys(t.Context(), c.Options, Source{}, Match{Keys: glob.Filter{Match: []string{"*"}}})
	must(t, err)
	return counts, calls.Load(), warnings
}

func TestSmallKeysShareTransactions(t *testing.T) {
	var keys []kv.Key
	for i := range 5 * batchKeys {
		keys = append(keys, kv.Key{Name: fmt.Sprint(i)})
	}
	counts, requests, _ := matchAll(t, keys)
	if counts.Restored != 5*batchKeys || requests != 5 {
		t.Errorf("%+v in %d requests", counts, requests)
	}
}

func TestMatchLeavesOutOnlyWhatItMust(t *testing.T) {
	counts, _, warnings := matchAll(t, []kv.Key{
		{Name: ""}, {Name: "a"}, {Name: "huge"}, {DB: backup.MarkerDB, Name: "b"},
		{DB: backup.MarkerDB, Name: backup.MarkerPrefix + "1"}, {DB: kv.FunctionDB, Name: "functions"},
	})
	if counts != (KeyCounts{Matched: 4, Restored: 3, Failed: 1}) || !strings.Contains(warnings, `"huge" is left alone`) {
		t.Errorf("%+v, %q", counts, warnings)
	}
}

func TestTransactionInDoubtIsNotResent(t *testing.T) {
	for _, test := range []struct{ inDoubt, dryRun, resent bool }{{true, false, false}, {true, true, true}, {false, false, true}} {
		simulate(t, nil, func(r *rig) {
			_, err := Create(r.t.Context(), r.Options)
			must(r.t, err)
			calls := 0
			r.Post = func(context.Context, string, any, any) error {
				calls++
				return Transient{Err: errOutage, InDoubt: test.inDoubt}
			}
			match := Match{Keys: glob.Filter{Match: []string{"*"}}, KeysMode: backup.KeysMode{DryRun: test.dryRun}}
			_, counts, err := RestoreKeys(r.t.Context(), r.Options, Source{}, match)
			if err != nil || counts.Failed != 2 || !strings.Contains(r.warnings, "outage") {
				r.t.Errorf("%+v: %+v, %v", test, counts, err)
			}
			named := strings.Contains(r.warnings, `"key2" may or may not`)
			if (calls > 1) != test.resent || named == test.resent {
				r.t.Errorf("%+v: %d calls, warnings: %s", test, calls, r.warnings)
			}
		})
	}
}

func TestOneKeysFailureStopsNoOther(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		r.cluster.groups = 40
		_, err := Create(r.t.Context(), r.Options)
		must(r.t, err)
		failing := "key7"
		r.Post = func(_ context.Context, _ string, in, out any) error {
			_, keys, err := backup.ReadKeys(in.([]byte))
			if slices.ContainsFunc(keys, func(records []backup.Record) bool { return strings.HasPrefix(string(records[0].Key), failing) }) {
				return Transient{Err: errOutage}
			}
			out.(*backup.KeysAnswer).Outcomes = slices.Repeat([]backup.Outcome{backup.KeyCreated}, len(keys))
			return err
		}
		match := Match{Keys: glob.Filter{Match: []string{"*"}}}
		if _, counts, err := RestoreKeys(r.t.Context(), r.Options, Source{}, match); err != nil || counts.Restored != 39 || counts.Failed != 1 {
			r.t.Errorf("%+v, %v", counts, err)
		}
		failing = "key"
		_, _, err = RestoreKeys(r.t.Context(), r.Options, Source{}, match)
		r.wantError(err, "outage")
	})
}
