package machine_test

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"shardkv/group/machine"
	"shardkv/migrate"
)

// Replicas of different releases are compared with each other and exchange
// shards. The expected output is that of the first release: never rewrite it.
func TestVersion1IsUnchanged(t *testing.T) {
	donor, taker := oneShard(1), oneShard(2)
	donor.step(machine.EncodeConfigs(1000, oneShardConfig(1, 1)))
	for i := range 3000 {
		args := [][]byte{fmt.Append(nil, "key", i%2500), fmt.Append(nil, "value", i)}
		if i%7 != 0 {
			args = append(args, []byte("px"), fmt.Append(nil, 1+i*37%90_000))
		}
		donor.set(t, i, args...)
	}
	datadriven.RunTest(t, "testdata/version1.txt", func(t *testing.T, d *datadriven.TestData) string {
		var out strings.Builder
		g := donor
		switch d.Cmd {
		case "tick":
			var stamp int64
			d.ScanArgs(t, "stamp", &stamp)
			res := donor.step(machine.EncodeTick(stamp))
			fmt.Fprintln(&out, "expired", res.Expired, "more", res.More)
		case "move":
			g = taker
			donor.step(machine.EncodeConfigs(1000, oneShardConfig(2, 2)))
			donor.freeze(1000)
			taker.step(machine.EncodeConfigs(1000, oneShardConfig(1, 1), oneShardConfig(2, 2)))
			for taker.machine.Publish().Shard(0).Status == migrate.Pulling {
				raw := machine.AppendChunks(nil, donor.chunks(t, migrate.Place{Cursor: taker.machine.Pending()[0].Cursor}, 20_000))
				taker.step(machine.EncodeChunks(1000, raw))
				fmt.Fprintf(&out, "chunk %x\n", sha256.Sum256(raw))
			}
		}
		rows := sha256.New()
		g.rows.Scan(nil, nil, func(row, value []byte) bool {
			fmt.Fprintf(rows, "%x %x\n", row, value)
			return true
		})
		fmt.Fprintf(&out, "rows %x\n", rows.Sum(nil))
		for _, part := range []machine.Part{{}, {Num: 0, Of: 2}, {Num: 1, Of: 2}} {
			h := machine.NewHasher(g.machine.Publish(), 0, 0, part)
			for done := false; !done; {
				_, done = h.Step(g.rows, 10_000)
			}
			sum := h.Sums()[0]
			fmt.Fprintf(&out, "part %v: %d keys, %d lanes, %x\n", part, sum.Keys, sum.Lanes, sum.Hash)
		}
		return out.String()
	})
}
