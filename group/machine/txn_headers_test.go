package machine_test

import (
	"errors"
	"fmt"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/internal/wire"
)

// countingCluster counts queries and the rows in their answers.
type countingCluster struct {
	*skewedCluster
	remote        bool
	queries, rows int
}

func (c *countingCluster) Query(queries []txn.Query) (answers []txn.Answer, err error) {
	for _, q := range queries {
		if c.remote {
			q = txn.ReadQuery(wire.NewReader(q.Append(nil)))
		}
		one, _ := c.skewedCluster.Query([]txn.Query{q})
		c.queries++
		c.rows += len(one[0].Elements)
		for _, s := range one[0].States {
			c.rows += len(s.Elements)
		}
		answers = append(answers, one...)
	}
	return answers, nil
}

func TestLoopsFetchOnlyTheRowsThatTheyNeed(t *testing.T) {
	const hashes = 500
	stored := newSkewedCluster(t)
	for i := range hashes {
		stored.run(fmt.Sprintf("HSET h:%d f v", i))
	}
	for _, test := range []struct {
		command     string
		remote      bool
		least, most int // rows
	}{
		{"HLEN h:%d", false, 0, 0},
		{"HLEN h:%d", true, 0, 10},
		{"HSTRLEN h:%d f", false, hashes, hashes},
		{"HSTRLEN h:%d f", true, hashes, hashes},
	} {
		c := &countingCluster{skewedCluster: stored, remote: test.remote}
		txn.Begin(c, txn.Owner{Origin: 1}, txn.Plan{}, nil).Run(nil, func(tx *txn.Tx) (kv.Reply, error) {
			for i := range hashes {
				if reply, err := tx.Exec(mustParse(t, fmt.Sprintf(test.command, i))); err != nil || reply.Int != 1 {
					t.Fatalf("%+v: hash %d gives %s, %v", test, i, showReply(reply), err)
				}
			}
			return kv.Reply{}, nil
		})
		if c.rows < test.least || c.rows > test.most || c.queries > hashes/10 {
			t.Errorf("%+v: %d queries have fetched %d rows", test, c.queries, c.rows)
		}
	}
}

func TestRowsBelongToTheLoadedHeader(t *testing.T) {
	c := newSkewedCluster(t)
	c.run("HSET a f old")
	a, _ := c.start("HLEN a")
	c.run("HSET a f new")
	result := a.Run(nil, func(tx *txn.Tx) (kv.Reply, error) { return tx.Exec(mustParse(t, "HGET a f")) })
	if !errors.Is(result.Err, txn.ErrConflict) {
		t.Errorf("HGET returns %s, %v", showReply(result.Reply), result.Err)
	}
}
