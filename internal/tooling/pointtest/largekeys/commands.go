// Package largekeys generates commands on collections of every type. These grow from a few elements
// until restore points patch them and trims discard ranges, and then shrink or move.
package largekeys

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// bulk is more elements than a trim removes one by one.
const bulk = 2200

// In these commands # stands for a number below bulk, and ~ for padding. The part after | is repeated bulk times.
var (
	growing  = []string{"RPUSH l| #~", "LPUSH l| #~", "ZADD z| # #.#~", "HSET h| # #~", "SADD s| #~", "SETRANGE p # |~#", "XADD x * f #|\nXADD x * f #~"}
	changing = []string{
		"RPUSH l # #", "LPUSH l #", "LPOP l 3", "RPOP l", "LSET l # x", "LREM l 2 #~", "LINSERT l BEFORE #~ x", "LMOVE l l LEFT RIGHT",
		"LTRIM l 2100 -1", "LTRIM l 0 -2100", "ZREMRANGEBYRANK z 50 2150", "ZREMRANGEBYSCORE z 0 #",
		"ZADD z # m", "ZADD z # #~~~~~~~~", "ZINCRBY z # m", "ZPOPMIN z 3",
		"HSET h # #", "HSET h #~~ v", "HDEL h # # #", "HPEXPIRE h # FIELDS 3 # # f", "HSETEX h PX #00 FIELDS 1 f #", "HPERSIST h FIELDS 1 f",
		"SADD s # #~~", "SREM s #~ #~", "SPOP s 2", "SETRANGE p #00 #", "APPEND p #", "SETBIT p #000 1",
		"XADD x * f #", "XGROUP CREATE x g 0", "XREADGROUP GROUP g a COUNT # STREAMS x >", "XREADGROUP GROUP g b STREAMS x >",
		"XAUTOCLAIM x g a 0 0 COUNT 3", "XGROUP DELCONSUMER x g b", "XGROUP DESTROY x g", "XTRIM x MAXLEN #", "XTRIM x MAXLEN 2000",
		"PEXPIRE @ 9#000", "PERSIST @",
	}
	// Here @ stands for any key.
	replacing = []string{"DEL @", "RENAME @ other", "COPY @ other REPLACE", "PEXPIRE @ 1#", "LTRIM l 0 2", "ZREMRANGEBYRANK z 2 -1"}
)

// Next returns one or more commands, with spaces between their words. Some are refused, as for a missing key.
func Next(r *rand.Rand) []string {
	from := changing
	if n := r.IntN(100); n < 10 {
		from = growing
	} else if n < 13 {
		from = replacing
	}
	return expand(r, from[r.IntN(len(from))])
}

// Grow returns commands that make every key large.
func Grow(r *rand.Rand) (lines []string) {
	for _, pattern := range growing {
		lines = append(lines, expand(r, pattern)...)
	}
	return lines
}

func expand(r *rand.Rand, pattern string) []string {
	start, repeated, _ := strings.Cut(pattern, "|")
	text := start + strings.Repeat(repeated, bulk)
	var out strings.Builder
	for _, c := range text {
		switch c {
		case '#':
			fmt.Fprint(&out, r.IntN(bulk))
		case '~':
			out.WriteString(strings.Repeat("-", 90))
		case '@':
			out.WriteByte("lzhspx"[r.IntN(6)])
		default:
			out.WriteRune(c)
		}
	}
	return strings.Split(out.String(), "\n")
}
