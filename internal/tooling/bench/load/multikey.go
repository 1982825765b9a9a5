package load

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"strconv"

	"shardkv/internal/shard"
)

const (
	mgetKeys = 10

	// limiter is a fixed-window rate limiter. It writes on every call.
	limiter = `local n = redis.call('INCR', KEYS[1])
if n == 1 or redis.call('PTTL', KEYS[1]) < 0 then redis.call('PEXPIRE', KEYS[1], 1000) end
return n <= 100 and 1 or 0`
)

var (
	hotKey      = []byte("hot")
	evalLimiter = fmt.Sprintf("*4\r\n$4\r\nEVAL\r\n$%d\r\n%s\r\n$1\r\n1\r\n", len(limiter), limiter)
)

func (s *Spec) group(key []byte) uint32 { return s.Owners[shard.Of(key, len(s.Owners))] }

// spansGroups is also true for a store without groups, where any two keys will do.
func (s *Spec) spansGroups() bool {
	for _, gid := range s.Owners {
		if gid != s.Owners[0] {
			return true
		}
	}
	return len(s.Owners) == 0
}

// partner returns the second key of a transaction. If there are too few keys to find
// one in the right group, it goes on to new ones.
func (g *generator) partner(first []byte) []byte {
	s := &g.spec
	for n := g.rng.IntN(s.Keys); ; n++ {
		key := g.key(n)
		if !bytes.Equal(key, first) && (len(s.Owners) == 0 || (s.group(key) == s.group(first)) == (s.Op == TxnWithin)) {
			return key
		}
	}
}

func appendMGet(b []byte, r *Request) []byte {
	b = appendBulk(fmt.Appendf(b, "*%d\r\n$4\r\nMGET\r\n", 2+len(r.More)), r.Key)
	for _, key := range r.More {
		b = appendBulk(b, key)
	}
	return b
}

func appendTxn(b []byte, r *Request) []byte {
	b = append(b, "*1\r\n$5\r\nMULTI\r\n"...)
	b = appendRequest(b, &Request{Op: OpSet, Key: r.Key, Value: r.Value})
	b = appendRequest(b, &Request{Op: OpSet, Key: r.More[0], Value: r.Value})
	return append(b, "*1\r\n$4\r\nEXEC\r\n"...)
}

// readPerKey reads the replies to OpMGet or OpTxn, which end with an item for each key.
func readPerKey(r *bufio.Reader, q *Request) error {
	keys, op := 1+len(q.More), OpGet
	if q.Op == OpTxn {
		op = OpSet
		if err := readItems(r, q, op, 1+keys); err != nil { // OK, then QUEUED for each
			return err
		}
	}
	switch kind, line, err := readLine(r); {
	case err != nil:
		return err
	case kind == '-':
		q.Err = serverError(line)
		return nil
	case kind != '*' || string(line) != strconv.Itoa(keys):
		return fmt.Errorf("%w: %c%s", errReply, kind, line)
	}
	return readItems(r, q, op, keys)
}

// readItems reads n replies to op, and notes any miss or error in q.
func readItems(r *bufio.Reader, q *Request, op Op, n int) error {
	for range n {
		item := Request{Op: op}
		if err := readReply(r, &item); err != nil {
			return err
		}
		q.Miss, q.Err = q.Miss || item.Miss, cmp.Or(q.Err, item.Err)
	}
	return nil
}
