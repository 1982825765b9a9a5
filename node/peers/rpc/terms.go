package rpc

import (
	"context"
	"encoding/binary"
	"errors"

	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

const (
	maxProbes = 256 // groups asked about in one call
)

// ErrNoReplica says that the node has no such open replica.
var ErrNoReplica = errors.New("that replica is not open there")

// probe asks for the term of one server.
type probe struct {
	gid    shard.GID
	server string
}

// TermRequest asks for the term of one server. The message has the form of a list.
func TermRequest(gid shard.GID, server string) []byte {
	return appendProbes(NewRequest(64), []probe{{gid, server}})
}

func appendProbes(b []byte, list []probe) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, q := range list {
		b = wire.AppendString(binary.AppendUvarint(b, uint64(q.gid)), q.server)
	}
	return b
}

func readProbes(r *wire.Reader) []probe {
	var list []probe
	for range Count(r, 2, maxProbes) {
		list = append(list, probe{shard.ReadGID(r), r.String()})
	}
	return list
}

// ServeTerms answers a TermRequest. term returns 0 with its error.
func ServeTerms(term func(gid shard.GID, server string) (uint64, error)) Handler {
	return func(_ context.Context, _ string, r *wire.Reader, b []byte) ([]byte, error) {
		for _, q := range readProbes(r) {
			t, _ := term(q.gid, q.server)
			b = binary.AppendUvarint(b, t)
		}
		return b, r.Close()
	}
}
