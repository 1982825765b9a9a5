package script

import (
	"strings"
	"testing"
	"time"
)

func register(t *testing.T, body string, limit time.Duration) (*Library, error) {
	l, err := NewLibrary("#!lua name=l\n" + body)
	if err != nil {
		t.Fatal(err)
	}
	return l, l.Register(t.Context(), new(Cache), Input{Timeout: limit})
}

func TestLibraryLimits(t *testing.T) {
	if _, err := register(t, "while true do end", time.Millisecond); err == nil || !strings.HasSuffix(err.Error(), "FUNCTION LOAD timeout") {
		t.Errorf("endless top level: %v", err)
	}
	for _, body := range []string{
		"for i = 1, 1e9 do redis.register_function('f' .. i, function() end) end",
		"redis.register_function(('f'):rep(1e6), function() end)",
	} {
		if _, err := register(t, body, time.Minute); err != errFunctions {
			t.Errorf("%s: %v", body, err)
		}
	}
}

// A run that is repeated after a conflict must not see what the first one left.
func TestNoStateOutlivesACall(t *testing.T) {
	l, err := register(t, "local n = 0 redis.register_function('f', function() n = n + 1 return n end)", time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	var c Cache
	for range 3 {
		if p, err := l.Call(t.Context(), &c, "f", Input{Timeout: time.Minute}); p.Int != 1 || err != nil {
			t.Fatal(p, err)
		}
	}
	if c.Find(t.Context(), l.cacheKey) != nil {
		t.Error("EVALSHA can name a library")
	}
}

func TestServerAndClock(t *testing.T) {
	for _, source := range []string{
		"return server == redis",
		"local start = os.clock() while os.clock() == start do end return os.clock() > start",
		"return next(os) == 'clock' and next(os, 'clock') == nil",
		"return not pcall(function() os.clock = 1 end)",
		"local server, os = 1, 2 return server + os == 3",
	} {
		if p, err := evaluate(t, source, time.Minute); p.Int != 1 || err != nil {
			t.Errorf("%s: %v, %v", source, p, err)
		}
	}
	if _, err := register(t, "server.register_function('f', function() end)", time.Minute); err != nil {
		t.Error(err)
	}
}
