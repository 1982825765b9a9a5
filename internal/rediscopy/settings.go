package rediscopy

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxClockSkew is how far the two sides' clocks may differ. Keys expire early or late by as much.
const maxClockSkew = 5 * time.Second

// setting returns false if the server refuses CONFIG GET or lacks the setting.
func (s *server) setting(ctx context.Context, name string) (value string, ok bool) {
	node := s.openNode(s.Addr, 0, noLimit)
	defer node.Close()
	value, ok = pairs(node.do(ctx, "config", "get", name).Val())[name].(string)
	return value, ok
}

// kvrocksDatabases returns how many databases a Kvrocks has. With one, it accepts every SELECT and ignores it.
func (s *server) kvrocksDatabases(ctx context.Context) int {
	value, _ := s.setting(ctx, "redis-databases")
	n, _ := strconv.Atoi(value)
	return max(n, 1)
}

// warnNotifications names the source's notify-keyspace-events if shardkv has another value.
func (l *link) warnNotifications(ctx context.Context) []string {
	const name = "notify-keyspace-events"
	source, sourceKnown := l.src.setting(ctx, name)
	ours, oursKnown := l.dst.setting(ctx, name)
	if !sourceKnown || !oursKnown || slices.Equal(eventLetters(source), eventLetters(ours)) {
		return nil
	}
	return []string{fmt.Sprintf("the source has %s %.40q, and shardkv has %.40q: if your programs subscribe to events, send shardkv CONFIG SET %[1]s %.40[2]q", name, source, ours)}
}

// eventLetters hides that servers order the letters differently.
func eventLetters(value string) []byte {
	letters := []byte(strings.ReplaceAll(value, "A", "g$lshzxetd"))
	slices.Sort(letters)
	return slices.Compact(letters)
}

// clock says how far a server's clock is ahead of this host's, give or take the time of the request.
type clock struct{ ahead, margin time.Duration }

// readClock takes this host's clock for that of a server which does not tell its time.
func readClock(info fields, asked time.Time) clock {
	micros := info.int("server_time_usec")
	if micros == 0 {
		return clock{}
	}
	return clock{ahead: time.UnixMicro(micros).Sub(asked), margin: time.Since(asked)}
}

// checkClocks refuses to copy expiry times that would mean something else at the destination.
func (l *link) checkClocks() error {
	source, whose := l.src.clock, "the source"
	if l.src.majorVersion() < 7 { // see expiry
		source, whose = clock{}, "this host"
	}
	skew := (source.ahead - l.dst.clock.ahead).Abs()
	expiring := survey{"": {info: l.src.info}}.sum(l.Redis.db, "expires", "subexpiry", "keys_with_volatile_items")
	if expiring == 0 || skew <= maxClockSkew+source.margin+l.dst.clock.margin {
		return nil
	}
	return fmt.Errorf("the clocks of %s and the destination differ by %v, so keys would expire at the wrong time: synchronize them", whose, skew.Round(time.Second))
}
