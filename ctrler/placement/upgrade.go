package placement

import (
	"fmt"

	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// Upgrade raises the cluster version that the ctrler records, and never lowers
// it. It exists since version 2.
type Upgrade struct{ To version.Cluster }

func (Upgrade) Kind() string { return "upgrade" }

func (c Upgrade) Append(b []byte) []byte { return append(b, commandVersion, tagUpgrade, byte(c.To)) }

// Version returns the cluster version that the ctrler's log has reached.
func (s *State) Version() version.Cluster { return s.version }

func (s *State) upgrade(tx Tx, c Upgrade) *State {
	if c.To <= s.version {
		return s
	}
	next := s.edit()
	next.version = c.To
	tx.Put([]byte{rowVersion}, []byte{byte(c.To)})
	return next
}

func (s *State) loadVersion(r Reader) error {
	row, ok := r.Get([]byte{rowVersion})
	if !ok {
		return nil
	}
	w := wire.NewReader(row)
	s.version = w.ClusterVersion()
	if err := w.Close(); err != nil {
		return fmt.Errorf("reading the version row: %w", err)
	}
	return nil
}
