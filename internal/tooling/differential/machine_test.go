//go:build redis

package differential

import (
	"bufio"
	"bytes"
	"fmt"
	"testing"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/changes"
	"shardkv/internal/kv"
	"shardkv/internal/kv/payload"
	"shardkv/internal/resp"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/sim"
	"shardkv/internal/version"
)

// TestMachine needs neither network nor disk on our side, so it can run many commands.
func TestMachine(t *testing.T) {
	t.Parallel()
	compare(t, "testdata/*.txt", 20_000, 1, grammar.next, startMachine)
}

func startMachine(t *testing.T, protocol int) (server, eventSource) {
	m, rows := machine.New(machine.Config{GID: 1, Epoch: 1, Base: shard.Empty(1)}), new(sim.Rows)
	config := shard.Empty(1)
	config.Num, config.Owners[0], config.Groups[1] = 1, 1, shard.Group{Epoch: 1}
	m.Step(rows, machine.EncodeConfigs(0, config))
	m.Step(rows, machine.EncodeUpgrade(0, version.Latest))
	var events []event
	m.ReportNewKeys(func() bool { return true })
	m.OnChange(func(r changes.Record) {
		if e := kv.Event(r.Event); r.Kind == changes.Event && e != kv.EventExpired {
			events = append(events, event{fmt.Sprintf("__keyspace@%d__:%s", kv.DBNumber(r.DB), r.Key), e.String()})
		}
	})
	takeEvents := func(int) (taken []event) {
		taken, events = events, nil
		return taken
	}
	var batch machine.Batch
	execute := func(args [][]byte) kv.Reply {
		c, err := kv.Parse(args)
		if err == nil && c.Op == kv.OpRestore {
			c, err = payload.Unpack(c, func(int) error { return nil })
		}
		if err != nil {
			return kv.ErrorReply(err.Error())
		}
		batch.Seq, batch.Stamp, batch.Commands = batch.Seq+1, time.Now().UnixMilli(), []kv.Command{c}
		m.Step(rows, machine.EncodeTick(batch.Stamp))
		return m.Step(rows, machine.EncodeBatches(batch.Stamp, [][]byte{batch.Append(nil)})).Replies[0].Replies[0]
	}
	var out bytes.Buffer
	w, r := resp.NewWriter(&out), bufio.NewReader(&out)
	w.SetProtocol(protocol)
	return func(commands ...command) (replies []string) {
		for _, c := range commands {
			var args [][]byte
			for _, a := range c.args {
				args = append(args, []byte(a))
			}
			w.Reply(execute(args))
			w.Flush()
			replies = append(replies, readReply(t, r, c))
		}
		return replies
	}, takeEvents
}
