package machine

import (
	"encoding/binary"
	"fmt"

	"shardkv/internal/logtime"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/internal/wire"
	"shardkv/migrate"
)

// putGroup writes the group row. Its format version is the group's cluster
// version, so a release that is too old for the other rows stops at this one,
// whether it finds it on its disk or in a snapshot.
func (m *Machine) putGroup(tx Tx) {
	b := append(make([]byte, 0, 32), byte(m.version))
	b = binary.AppendUvarint(b, uint64(m.state.GID))
	b = binary.AppendUvarint(b, m.state.Epoch)
	b = binary.AppendVarint(b, m.clock)
	if m.version >= version.ClockOffset {
		b = m.offset.Append(b)
	}
	if m.state.Repair != (migrate.Repair{}) || m.barrier != 0 {
		b = m.state.Repair.Append(b)
	}
	if m.barrier != 0 {
		b = binary.BigEndian.AppendUint64(b, m.barrier)
	}
	tx.Put([]byte{groupRow}, b)
}

// readGroup loads what putGroup wrote.
func (m *Machine) readGroup(value []byte) error {
	r := wire.NewReader(value)
	m.version = r.ClusterVersion()
	gid, epoch := shard.ReadGID(r), r.Uvarint()
	m.clock = r.Varint()
	if m.version >= version.ClockOffset {
		m.offset = logtime.ReadOffset(r)
	}
	if m.version >= version.Recovery && r.Len() > 0 {
		m.state.Repair = migrate.ReadRepair(r)
		if r.Len() > 0 {
			m.barrier = r.Uint64()
		}
	}
	if err := r.Close(); err != nil {
		return fmt.Errorf("group row: %w", err)
	}
	if gid != m.state.GID || epoch != m.state.Epoch {
		return fmt.Errorf("they are of group %d epoch %d, not %d epoch %d", gid, epoch, m.state.GID, m.state.Epoch)
	}
	return nil
}
