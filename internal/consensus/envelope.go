package consensus

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"

	"shardkv/internal/version"
)

const (
	envelopeVersion = 1
	envelopeSize    = 6 // version, kind, checksum
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// seal wraps data as it travels through the log: version, kind, CRC-32C of
// kind and data, data. The checksum is made by the leader and checked where
// the entry is applied, so it covers disk, memory and wire of every replica.
func seal(kind Kind, data []byte) []byte {
	b := make([]byte, envelopeSize, envelopeSize+len(data))
	b[0], b[1] = envelopeVersion, byte(kind)
	binary.BigEndian.PutUint32(b[2:], envelopeSum(kind, data))
	return append(b, data...)
}

func envelopeSum(kind Kind, data []byte) uint32 {
	sum := crc32.Update(0, castagnoli, []byte{byte(kind)})
	return crc32.Update(sum, castagnoli, data)
}

// unseal is the inverse of seal; data aliases b. Its errors are ErrDamaged or
// version.ErrUnknown. A newer envelope may keep its checksum elsewhere, so the
// version is read first; on disk the log's own checksum covers it.
func unseal(b []byte) (kind Kind, data []byte, err error) {
	if len(b) > 0 && b[0] > envelopeVersion {
		return 0, nil, version.Unknown("envelope version %d", b[0])
	}
	if len(b) < envelopeSize || b[0] != envelopeVersion {
		return 0, nil, fmt.Errorf("%w: no envelope", ErrDamaged)
	}
	kind, data = Kind(b[1]), b[envelopeSize:]
	if got, want := binary.BigEndian.Uint32(b[2:]), envelopeSum(kind, data); got != want {
		return 0, nil, fmt.Errorf("%w: checksum is %08x, content gives %08x", ErrDamaged, got, want)
	}
	if kind != Command && kind != TermStart {
		return 0, nil, version.Unknown("entry kind %d", kind)
	}
	return kind, data, nil
}

// checkEntry returns version.ErrUnknown for an entry that only a newer release can
// apply. The library would panic on some of them. Damage is left to the applier.
func checkEntry(l *raft.Log) (err error) {
	switch {
	case len(l.Extensions) > 0:
		err = version.Unknown("extensions")
	case l.Type == raft.LogNoop:
	case l.Type == raft.LogConfiguration:
		err = checkConfiguration(l.Data)
	case l.Type != raft.LogCommand:
		err = version.Unknown("Raft entry type %d", l.Type)
	case !bytes.HasPrefix(l.Data, []byte{envelopeVersion, byte(Command)}):
		_, _, err = unseal(l.Data)
	}
	if errors.Is(err, version.ErrUnknown) {
		return fmt.Errorf("log entry %d: %w", l.Index, err)
	}
	return nil
}

// checkConfiguration is checkEntry for a configuration in the library's encoding.
func checkConfiguration(b []byte) (err error) {
	defer func() {
		if recover() != nil {
			err = version.Unknown("encoding of a Raft configuration")
		}
	}()
	for _, s := range raft.DecodeConfiguration(b).Servers {
		if s.Suffrage != raft.Voter && s.Suffrage != raft.Nonvoter {
			return version.Unknown("role %d of server %s", s.Suffrage, s.ID)
		}
	}
	return nil
}

// checkRequest is checkEntry for everything that a leader sends.
func checkRequest(request any) error {
	switch q := request.(type) {
	case *raft.AppendEntriesRequest:
		for _, l := range q.Entries {
			if err := checkEntry(l); err != nil {
				return err
			}
		}
	case *raft.InstallSnapshotRequest:
		if q.SnapshotVersion > raft.SnapshotVersionMax {
			return version.Unknown("snapshot version %d", q.SnapshotVersion)
		}
		return checkConfiguration(q.Configuration)
	}
	return nil
}

func serversOf(c raft.Configuration) []Server {
	servers := make([]Server, len(c.Servers))
	for i, s := range c.Servers {
		servers[i] = Server{ID: string(s.ID), Voter: s.Suffrage == raft.Voter}
	}
	return servers
}

func configurationOf(servers []Server) raft.Configuration {
	var c raft.Configuration
	for _, s := range servers {
		rs := raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.ID), Suffrage: raft.Nonvoter}
		if s.Voter {
			rs.Suffrage = raft.Voter
		}
		c.Servers = append(c.Servers, rs)
	}
	return c
}
