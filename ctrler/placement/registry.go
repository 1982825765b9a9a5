package placement

import (
	"encoding/binary"

	"shardkv/internal/wire"
)

// The second format is used only for a group that was recovered or abandoned, which
// takes cluster version 2.
const groupVersion, repairedGroupVersion = 1, 2

// Group is what the registry knows of a gid.
type Group struct {
	Epoch   uint64   // the present one, from 1: a group whose disks are lost is created anew, in the next
	Servers []string // raft ServerIDs that form it, sorted
	Base    uint64   // number of the config it starts from, owning nothing there
	Reached uint64   // the highest config number it is known to have applied in this epoch
	Joined  bool     // has been in a config during this epoch: auto-join is done with it
	Left    bool     // was told to leave, in whatever epoch: stays out until a Join names it

	Generation uint64 // of its last recovery in this epoch
	Abandoned  uint64 // the config at which this epoch was abandoned; 0 = it was not
}

// Append appends the encoding that ReadGroup reads.
func (g Group) Append(b []byte) []byte {
	if g.Generation == 0 && g.Abandoned == 0 {
		b = append(b, groupVersion)
	} else {
		b = binary.AppendUvarint(append(b, repairedGroupVersion), g.Generation)
		b = binary.AppendUvarint(b, g.Abandoned)
	}
	b = binary.AppendUvarint(b, g.Epoch)
	b = wire.AppendStrings(b, g.Servers)
	b = binary.AppendUvarint(b, g.Base)
	b = binary.AppendUvarint(b, g.Reached)
	return wire.AppendBool(wire.AppendBool(b, g.Joined), g.Left)
}

// ReadGroup reads what Append wrote.
func ReadGroup(r *wire.Reader) Group {
	var generation, abandoned uint64
	if v := r.Byte(); v == repairedGroupVersion {
		generation, abandoned = r.Uvarint(), r.Uvarint()
	} else if v != groupVersion {
		r.Fail("registered group has format version %d, this program knows %d", v, repairedGroupVersion)
	}
	return Group{r.Uvarint(), r.Strings(), r.Uvarint(), r.Uvarint(), r.Bool(), r.Bool(), generation, abandoned}
}

// WantsAutoJoin says whether the group is to join by itself.
func (g Group) WantsAutoJoin() bool { return !g.Joined && !g.Left }
