package node

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"shardkv/node/api"
)

func TestProgressOfAMoveOutlastsItsLeader(t *testing.T) {
	t.Parallel()
	const keys = 40
	const size = keys * 100_000
	for name, form := range map[string]string{
		"long strings":     "SET key#TAG $bytes100000",
		"many collections": "RPUSH key#TAG" + strings.Repeat(" $bytes10000", 10),
		"one collection":   "HSET keyTAG field# $bytes100000",
		"mix":              "HSET keyTAG field# $bytes50000\nSET long#TAG $bytes35000\nSET short#TAG $bytes15000",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inVirtualTime(t, func(t *testing.T) {
				c := newVirtualCluster(t, 3, 2, 3)
				_, tag, _ := strings.Cut(c.place("a@1"), "{")
				client := c.connect(0, 0)
				for i := range keys {
					for line := range strings.SplitSeq(strings.NewReplacer("#", fmt.Sprint(i), "TAG", "{"+tag).Replace(form), "\n") {
						if err := client.run(line, 0, nil); err != nil {
							t.Fatal(err)
						}
					}
				}
				c.setPullRate(size / 8)
				c.move(c.shardOf("a@1"), 2)
				before := c.awaitProgress(size / 4)
				c.lead(2, c.nodes[2])
				after := c.awaitProgress(0)
				if after.Bytes < before.Bytes || after.Bytes > before.Bytes+size/2 {
					t.Errorf("%d bytes under the new leader, and %d before", after.Bytes, before.Bytes)
				}
				if late := c.awaitProgress(size * 3 / 4); math.Abs(float64(late.BytesTotal)/size-1) > 0.02 {
					t.Errorf("the total is %d bytes, want %d", late.BytesTotal, size)
				}
			})
		})
	}
}

// awaitProgress returns the only move once it is known to have copied more than so many bytes.
func (c *virtualCluster) awaitProgress(bytes int64) (m api.Migration) {
	c.t.Helper()
	await(c.t, fmt.Sprint("move beyond ", bytes, " bytes"), func() bool {
		moves := c.nodes[0].admin.Status(c.t.Context()).Migrations
		if len(moves) != 1 {
			return false
		}
		m = moves[0]
		return m.State == "pulling" && !m.ProgressUnknown && !m.SizeUnknown && m.Bytes > bytes
	})
	return m
}
