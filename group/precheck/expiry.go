package precheck

import (
	"math"
	"strconv"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

// textOverflow is the reply to a substitute.
const textOverflow = "ERR invalid expire time in 'pexpire' command"

// substitute returns a command that fails without effect at every cluster version. It names a key
// of c, so that it belongs to the same shard, and keeps its record, which may cover a whole EXEC.
func substitute(c kv.Command) kv.Command {
	return kv.Command{Op: kv.OpPExpire, DB: c.DB, Once: c.Once, Args: [][]byte{c.Keys()[0], strconv.AppendInt(nil, math.MaxInt64, 10)}}
}

// RefusedExpiries are the commands of one entry that kv.Clocks refuses.
type RefusedExpiries struct {
	clocks    kv.Clocks
	positions []position
}

type position struct{ batch, command int }

// RefuseExpiries replaces the commands that the clocks refuse, in a list of valid encoded batches.
//
// They are replaced rather than removed so that this is safe for a batch in doubt. Whichever copy
// of it is applied first, the dedup table then has the true outcome of each command.
func RefuseExpiries(clocks kv.Clocks, batches [][]byte) RefusedExpiries {
	refused := RefusedExpiries{clocks: clocks}
	if !clocks.LogAhead() {
		return refused
	}
	for i, data := range batches {
		batch := machine.ReadBatch(wire.NewReader(data))
		before := len(refused.positions)
		for j, c := range batch.Commands {
			if clocks.Refuses(c) {
				batch.Commands[j] = substitute(c)
				refused.positions = append(refused.positions, position{i, j})
			}
		}
		if len(refused.positions) > before {
			batches[i] = batch.Append(nil)
		}
	}
	return refused
}

// Explain puts the reason into the entry's replies to the refused commands.
func (r RefusedExpiries) Explain(replies []machine.BatchReply) {
	for _, p := range r.positions {
		list := replies[p.batch].Replies
		if p.command < len(list) && list[p.command].Kind == kv.Error && string(list[p.command].Data) == textOverflow {
			list[p.command] = r.clocks.Refusal()
		}
	}
}
