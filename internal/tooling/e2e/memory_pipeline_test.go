//go:build e2e

package e2e

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// Each MGET fits the memory of a request, and no two do together.
func TestPipelineOfLargeReplies(t *testing.T) {
	skipIfShort(t)
	const values, oneGiB = 90, "[memory]\ntotal = \"1GiB\"\n"
	c, err := harness.New(t.TempDir(), harness.Settings{Name: "replies", Shards: 16, CtrlerReplicas: 1, GroupReplicas: 1},
		harness.Spec{Name: "a", Ctrler: true, Groups: []int{1}, Extra: oneGiB},
		harness.Spec{Name: "gateway", Extra: oneGiB})
	must(t, err)
	defer c.Close()
	must(t, c.Start())
	must(t, c.AwaitServing(time.Minute))
	writer := &harness.Client{Addr: c.Nodes[0].Client}
	defer writer.Close()
	value := strings.Repeat("v", 1_000_000)
	fill := func(prefix string) []string {
		mget := []string{"MGET"}
		for i := range values {
			key := fmt.Sprint(prefix, i)
			_, _, err := writer.Retry(time.Minute, "SET", key, value)
			must(t, err)
			mget = append(mget, key)
		}
		return mget
	}
	spread, tagged := fill("key"), fill("{tag}")
	t.Run("behind a skipped reply", func(t *testing.T) {
		conn, err := net.Dial("tcp", writer.Addr)
		must(t, err)
		defer conn.Close()
		must(t, conn.SetDeadline(time.Now().Add(time.Minute)))
		_, err = fmt.Fprintf(conn, "CLIENT REPLY SKIP\r\n%s\r\n%[1]s\r\n", strings.Join(spread, " "))
		must(t, err)
		line, err := bufio.NewReader(conn).ReadString('\n')
		if line != fmt.Sprintf("*%d\r\n", values) {
			t.Errorf("%q, %v", line, err)
		}
	})
	for name, mgets := range map[string][][]string{
		"many shards": {spread, spread, spread},
		"one shard":   {tagged, tagged, tagged},
		"in turn":     {tagged, spread, tagged},
		"chained":     {spread, tagged, spread},
	} {
		for _, n := range c.Nodes {
			t.Run(name+" at "+n.Name, func(t *testing.T) {
				reader := &harness.Client{Addr: n.Client}
				defer reader.Close()
				for range 10 { // After small replies, a node executes many commands together.
					_, _, err := reader.Do("MGET", "a", "b", "c", "d", "e", "f")
					must(t, err)
				}
				replies := reader.Pipeline(append(mgets, []string{"STRLEN", "key0"})...)
				for i, r := range replies[:3] {
					items, _ := r.Reply.([]any)
					if len(items) != values || items[values-1] != value {
						t.Errorf("MGET %d has %d values: %v", i, len(items), r.Err)
					}
				}
				if last := replies[3]; last.Reply != int64(len(value)) {
					t.Errorf("STRLEN: %.20v, %v", last.Reply, last.Err)
				}
			})
		}
	}
}
