package rediscopy

import (
	"context"
	"slices"
)

const warnFieldTTLs = "some hash fields have a TTL of their own, and are copied without it: both sides need HPEXPIRETIME and HPEXPIREAT, which came with Redis 7.4 and Valkey 9"

const warnUncomparedTTLs = "some hash fields have a TTL of their own, which was not compared: the other side lacks or refuses HPEXPIRETIME"

const warnHiddenFieldTTLs = "shardkv refused HPEXPIRETIME, so hash fields may have been copied without their TTLs: allow its user that command, and export again with --replace"

// What HPEXPIRETIME answers in the place of a time.
const (
	noExpiry int64 = -1
	noField  int64 = -2
)

func anyExpires(times []int64) bool {
	return slices.ContainsFunc(times, func(at int64) bool { return at != noExpiry })
}

// lacksFieldTimes says whether an error shows that the server has no commands for the expiry of
// fields, and remembers that.
func (s *server) lacksFieldTimes(err error) bool {
	if !declined(err) || changed(err) {
		return false
	}
	absent := hasCode(err, "ERR unknown")
	if !absent && s.isShardkv() && hasCode(err, "ERR") {
		return false
	}
	s.noFieldTimes.Store(true)
	s.hidesFieldTimes.Store(!absent)
	return true
}

// askFieldTimes takes fields and their values.
func askFieldTimes(name string, items []any) command {
	ask := command{"hpexpiretime", name, "fields", len(items) / 2}
	for pair := range slices.Chunk(items, 2) {
		ask = append(ask, pair[0])
	}
	return ask
}

// fieldTimes returns the expiry of each field, or nil if the server cannot tell.
func (c client) fieldTimes(ctx context.Context, name string, items []any) ([]int64, error) {
	if len(items) == 0 || c.server.noFieldTimes.Load() {
		return nil, nil
	}
	times, err := c.do(ctx, askFieldTimes(name, items)...).Int64Slice()
	switch {
	case c.server.lacksFieldTimes(err):
		return nil, nil
	case err == nil && len(times) != len(items)/2:
		return nil, errChanged
	}
	return times, err
}

// setFieldTimes follows the write of the fields.
func (c copier) setFieldTimes(ctx context.Context, name string, items []any, times []int64) error {
	fields := map[int64][]any{}
	for i, at := range times {
		if at != noExpiry {
			fields[at] = append(fields[at], items[2*i])
		}
	}
	if gone := fields[noField]; gone != nil { // they have expired since they were read
		if _, _, err := c.add(ctx, command{"hdel", name}, gone, 1); err != nil {
			return err
		}
	}
	var commands []command
	for at, names := range fields {
		if at != noField && !c.dst.server.noFieldTimes.Load() {
			commands = append(commands, append(command{"hpexpireat", name, at, "fields", len(names)}, names...))
		}
	}
	err := c.write(ctx, commands)
	if c.dst.server.lacksFieldTimes(err) {
		return nil
	}
	return err
}

func (c copier) hasFieldTimes() bool {
	return !c.src.server.noFieldTimes.Load() && !c.dst.server.noFieldTimes.Load()
}

// compareFieldTimes runs commands of askFieldTimes on both sides, and returns an outcome for each.
// If only shardkv has that command, it is still asked, so that the check can warn.
func (c copier) compareFieldTimes(ctx context.Context, asks ...command) []error {
	outcomes := make([]error, len(asks))
	if c.dst.server.noFieldTimes.Load() {
		return outcomes
	}
	destinations := c.dst.pipeline(ctx, asks)
	for _, reply := range destinations {
		times, _ := reply.Int64Slice()
		if slices.ContainsFunc(times, func(at int64) bool { return at > 0 }) {
			c.dst.server.metFieldTimes.Store(true)
		}
	}
	if c.src.server.noFieldTimes.Load() {
		return outcomes
	}
	sources := c.src.pipeline(ctx, asks)
	for i := range asks {
		src, srcErr := sources[i].Int64Slice()
		dst, dstErr := destinations[i].Int64Slice()
		switch {
		case c.src.server.lacksFieldTimes(srcErr), c.dst.server.lacksFieldTimes(dstErr):
		case srcErr != nil:
			outcomes[i] = srcErr
		case dstErr != nil:
			outcomes[i] = dstErr
		case !slices.Equal(src, dst):
			outcomes[i] = errFieldTimes
		}
	}
	return outcomes
}

// missesFieldTimes says whether the source has fields that expire, and a side has refused the commands for that.
func (l *link) missesFieldTimes(source survey) bool {
	timed := source.sum(l.Redis.db, "subexpiry", "keys_with_volatile_items") // Redis's count of such hashes, and Valkey's
	return timed > 0 && (l.src.noFieldTimes.Load() || l.dst.noFieldTimes.Load())
}
