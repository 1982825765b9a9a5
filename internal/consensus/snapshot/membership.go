package snapshot

import (
	"encoding/binary"
	"fmt"

	"github.com/hashicorp/raft"

	"shardkv/internal/version"
	"shardkv/internal/wire"
)

const membershipVersion = 1

// EncodeMembership is the form of a configuration outside the log, where the
// library's own is msgpack that panics on damage.
func EncodeMembership(c raft.Configuration) []byte {
	b := []byte{membershipVersion}
	b = binary.AppendUvarint(b, uint64(len(c.Servers)))
	for _, s := range c.Servers {
		b = wire.AppendString(b, string(s.ID))
		b = wire.AppendBool(b, s.Suffrage == raft.Voter)
	}
	return b
}

// DecodeMembership is the inverse of EncodeMembership.
func DecodeMembership(b []byte) (raft.Configuration, error) {
	var c raft.Configuration
	if len(b) > 0 && b[0] > membershipVersion {
		return c, version.Unknown("membership version %d", b[0])
	}
	r := wire.NewReader(b)
	r.Version(membershipVersion, "membership")
	for n := r.Count(2); n > 0; n-- {
		id := raft.ServerID(r.String())
		s := raft.Server{ID: id, Address: raft.ServerAddress(id), Suffrage: raft.Nonvoter}
		if r.Bool() {
			s.Suffrage = raft.Voter
		}
		c.Servers = append(c.Servers, s)
	}
	if err := r.Close(); err != nil {
		return raft.Configuration{}, fmt.Errorf("membership: %w", err)
	}
	return c, nil
}
