package machine_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/kv/payload"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

// Replicas of release 0.4.0 apply the same log, and a restart replays what that release
// logged. The expected sums are what it computes: never change them. With -v the test
// prints the replies.
func TestVersion4IsUnchanged(t *testing.T) { replayLogs(t, version.V4) }

// sumNeededVersions pins the version from which a leader logs each batch. A lower one would
// stop older replicas, and a higher one would refuse what the release accepts.
func (r *replay) sumNeededVersions(batches []machine.Batch) {
	split, err := machine.SplitBatches(machine.AppendBatches(nil, batches))
	if err != nil {
		r.t.Fatal(err)
	}
	for _, b := range split {
		fmt.Fprint(r.sum, b.Version)
	}
}

// startWithShards begins again with a group that serves the shards 0 to 2 of four.
// The patterns, if any, are a key family.
func (r *replay) startWithShards(patterns []string) string {
	config := shard.Empty(4)
	if len(patterns) > 0 {
		config.Families, _ = shard.ParseFamilies([][]string{patterns})
	}
	config.Num = 1
	config.Groups = oneShardConfig(1, 1).Groups
	copy(config.Owners, []shard.GID{1, 1, 1, 2})
	r.machine = machine.New(machine.Config{GID: 1, Epoch: 1, Base: shard.Empty(4)})
	r.rows = newTreeRows()
	r.apply(machine.EncodeConfigs(r.clock, config))
	return r.do("finalize")
}

func (r *replay) tickReserved(keys []string) string {
	var reserved txn.Reserved
	for _, key := range keys {
		reserved = append(reserved, kv.Hash48([]byte(key)))
	}
	return r.apply(reserved.Append(machine.EncodeTick(r.clock)))
}

// doUntil runs a transaction that depends on a field which expires in so many ms.
func (r *replay) doUntil(line string) string {
	word, line, _ := strings.Cut(line, " ")
	ms, _ := strconv.ParseInt(word, 10, 64)
	r.until = r.clock + ms
	defer func() { r.until = 0 }()
	return r.do(line)
}

// query sums the answer to a transaction that loads some keys.
func (r *replay) query(q txn.Query, keys []string) string {
	q.Owner = r.owner
	for _, key := range keys {
		q.Ops = append(q.Ops, txn.Op{Key: kv.Key{Name: key}, Until: r.until})
	}
	answer := r.machine.Publish().Query(r.rows, &q, 0)
	r.sum.Write(answer.Append(q.Append(nil)))
	return fmt.Sprintf("verdict %d, %d keys", answer.Verdict, len(answer.States))
}

// restoreCommand translates a RESTORE as a node does. A key in the place of the payload
// stands for its DUMP.
func (r *replay) restoreCommand(words string) kv.Command {
	args := expandWords("restore "+words, r.random)
	if _, dump := r.machine.Publish().Read(r.rows, 0, r.command("dump "+string(args[3]))); dump.Kind == kv.Bulk {
		args[3] = dump.Data
	}
	c, err := kv.Parse(args)
	if err == nil {
		c, err = payload.Unpack(c, func(int) error { return nil })
	}
	if err != nil {
		r.t.Fatalf("restore %s: %v", words, err)
	}
	return c
}

// link links the parts of a transaction. The verb may leave one out, as the loss of a group does.
func link(verb string, parts []txn.Step) []txn.Step {
	last := len(parts) - 1
	for i := range last {
		parts[i].Link = txn.Continued
	}
	parts[last].Link = txn.Complete
	switch verb {
	case "unfinished":
		return parts[:last]
	case "gapped":
		return slices.Delete(parts, 1, 2)
	}
	return parts
}
