package rediscopy

import (
	"strconv"
	"testing"
	"time"
)

func TestCheckClocks(t *testing.T) {
	at := func(version string, ahead time.Duration, keyspace string) *server {
		now := time.Now()
		info := fields{"redis_version": version, "server_time_usec": strconv.FormatInt(now.Add(ahead).UnixMicro(), 10), "db0": keyspace}
		return &server{info: info, clock: readClock(info, now)}
	}
	for _, c := range []struct {
		what     string
		src, dst *server
		refused  bool
	}{
		{"a second apart", at("7.2", time.Second, "keys=1,expires=1"), at("7.4", 0, ""), false},
		{"both ahead", at("7.2", time.Hour, "keys=1,expires=1"), at("7.4", time.Hour, ""), false},
		{"the source is behind", at("7.2", -time.Hour, "keys=1,expires=1"), at("7.4", 0, ""), true},
		{"but nothing expires", at("7.2", -time.Hour, "keys=1,expires=0"), at("7.4", 0, ""), false},
		{"or it tells the time left", at("6.2", -time.Hour, "keys=1,expires=1"), at("7.4", 0, ""), false},
		{"which is added to this host's clock", at("6.2", time.Hour, "keys=1,expires=1"), at("7.4", time.Hour, ""), true},
	} {
		if err := (&link{src: c.src, dst: c.dst}).checkClocks(); (err != nil) != c.refused {
			t.Errorf("%s: got %v", c.what, err)
		}
	}
}
