package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"shardkv/internal/tooling/bench/load"
)

// recordBytes is about the size of a record.
const recordBytes = 250

var words = strings.Fields("amber basalt cedar delta ember fjord granite harbor island juniper kestrel lagoon meadow nectar orchard prairie")

// record returns the JSON document of key number n.
func record(n int) []byte {
	r := rand.New(rand.NewPCG(uint64(n), 1))
	word := func() string { return words[r.IntN(len(words))] }
	b := fmt.Appendf(make([]byte, 0, 2*recordBytes), `{"id":%d,"name":"%s %s","email":"%s%d@example.com",`, n, word(), word(), word(), n)
	b = fmt.Appendf(b, `"created_at":"2026-%02d-%02dT%02d:%02d:00Z","status":"active",`, 1+r.IntN(12), 1+r.IntN(28), r.IntN(24), r.IntN(60))
	b = fmt.Appendf(b, `"address":{"city":"%s","zip":"%05d"},"balance":%d,`, word(), r.IntN(100_000), r.IntN(10_000))
	return fmt.Appendf(b, `"tags":["%s","%s"],"note":"%s %s %s %s"}`, word(), word(), word(), word(), word(), word())
}

// records is a store whose clients write JSON records instead of random bytes.
type records struct {
	load.Store
	// If readAmong is set, every request becomes a GET of a random one of so many keys.
	// A load.Fill then makes a fixed number of reads.
	readAmong int
}

// Session implements load.Store.
func (r records) Session(client int) (load.Session, error) {
	inner, err := r.Store.Session(client)
	return recordSession{inner, r.readAmong}, err
}

type recordSession struct {
	load.Session
	readAmong int
}

// Do implements load.Session. A missing record is an error.
func (s recordSession) Do(ctx context.Context, batch []load.Request) {
	sent := make([]load.Request, len(batch))
	for i, r := range batch {
		n, _ := strconv.Atoi(string(r.Key[bytes.IndexByte(r.Key, '.')+1:])) // a generated key ends in its number
		if s.readAmong > 0 {
			r.Op, n = load.OpGet, rand.N(s.readAmong)
		}
		sent[i] = load.Request{Op: r.Op, Key: fmt.Appendf(nil, "user:%d", n)}
		if r.Op == load.OpSet {
			sent[i].Value = record(n)
		}
	}
	s.Session.Do(ctx, sent)
	for i, r := range sent {
		batch[i].Err = r.Err
		if r.Miss {
			batch[i].Err = fmt.Errorf("%s is missing", r.Key)
		}
	}
}
