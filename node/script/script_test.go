package script

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"shardkv/internal/kv"
)

func evaluate(t *testing.T, source string, limit time.Duration) (kv.Reply, error) {
	s, err := compile("", source)
	if err != nil {
		return kv.Reply{}, err
	}
	return s.Run(t.Context(), Input{Timeout: limit})
}

func TestLimitsCannotBeCaught(t *testing.T) {
	for body, want := range map[string]string{
		"while true do end":                                       "time",
		"local function f() return f() end f()":                   "time",
		"('a'):rep(99):find(('a*'):rep(30) .. 'b')":               "time",
		"local s = 'x' while true do s = s .. s end":              "memory",
		"local t = {} while true do t[#t+1] = ('x'):rep(1e6) end": "memory",
		"local function f() return 1 + f() end f()":               "stack",
		"local function f() pcall(f) end f()":                     "stack",
		"return " + strings.Repeat("not ", 9999) + "1":            "syntax levels",
	} {
		limit := time.Minute
		if want == "time" {
			limit = 10 * time.Millisecond
		}
		for _, form := range []string{"return pcall(function() %s end)", "return coroutine.resume(coroutine.create(function() %s end))"} {
			if _, err := evaluate(t, fmt.Sprintf(form, body), limit); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%.60s in %s: %v, want %s", body, form, err, want)
			}
		}
	}
	if _, err := evaluate(t, "local t = {} t[1] = t return t", time.Minute); err != errReply {
		t.Errorf("a cyclic reply: %v", err)
	}
}

// If this fails, a script cannot pass on a value that a client can store.
func TestDataDoesNotCountAsTheScriptsMemory(t *testing.T) {
	s, err := compile("", "return ARGV[1]")
	if err != nil {
		t.Fatal(err)
	}
	r, err := s.Run(t.Context(), Input{Args: [][]byte{make([]byte, kv.MaxString)}, Timeout: time.Minute})
	if len(r.Data) != kv.MaxString {
		t.Errorf("%d bytes: %v", len(r.Data), err)
	}
}

func TestGarbageIsNotCounted(t *testing.T) {
	if r, err := evaluate(t, "local s = '' for i = 1, 5000 do s = s .. '0123456789' end return #s", time.Minute); r.Int != 50_000 {
		t.Error(r, err)
	}
}

func TestCacheEvictsTheLeastRecentlyUsed(t *testing.T) {
	var c Cache
	for i := range cacheBytes/entryBytes + 1 {
		c.put(&Script{SHA: fmt.Sprint(i)})
		c.get("0")
	}
	if c.get("0") == nil || c.get("1") != nil || c.get("2") == nil {
		t.Error("script 1 alone should be gone")
	}
}

func TestLongStringsAreNotNumbers(t *testing.T) {
	for _, convert := range []string{"tonumber(s)", "tonumber(s, 16)", "math.max(s, s)", "bit.bor(s, s)", "s + 0"} {
		for zeros, want := range map[int]int64{1023: 7, 1024: 0} {
			source := fmt.Sprintf("local s = ('0'):rep(%d) .. '7' return %s", zeros, convert)
			if r, err := evaluate(t, source, time.Minute); r.Int != want || err != nil {
				t.Errorf("%s: %v, %v, want %d", source, r, err, want)
			}
		}
	}
}
