package machine

import (
	"encoding/binary"

	"shardkv/internal/wire"
	"shardkv/migrate"
)

// barrierChange is the body of a Barrier entry.
type barrierChange struct {
	id    uint64
	raise bool
}

// EncodeBarrier makes the entry that raises or lifts a write barrier. While one is
// raised, every batch is refused. The id is not 0 and is raised at most once, so a
// lift whose outcome is Done proves that no batch has run since the raise.
func EncodeBarrier(stamp int64, id uint64, raise bool) []byte {
	return wire.AppendBool(binary.BigEndian.AppendUint64(head(Barrier, stamp, 9), id), raise)
}

func (m *Machine) changeBarrier(tx Tx, c barrierChange) migrate.Outcome {
	from, to := c.id, uint64(0)
	if c.raise {
		from, to = to, from
	}
	if m.barrier != from {
		return migrate.Invalid
	}
	m.barrier, m.view = to, nil
	m.putGroup(tx)
	return migrate.Done
}

// Barrier returns the id of the raised write barrier, or 0.
func (v *View) Barrier() uint64 { return v.barrier }
