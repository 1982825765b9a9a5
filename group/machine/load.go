package machine

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/internal/wire"
	"shardkv/migrate"
)

// ErrRows is wrapped by every error of Load: the rows are not those of this
// group, or of an unknown format. The latter is also a version.ErrUnknown.
var ErrRows = errors.New("rows do not fit the group")

// Load returns the machine that the rows stand for; without rows, what New
// returns.
func Load(c Config, r Seeker) (*Machine, error) {
	m := New(c)
	if err := m.loadShards(r); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRows, err)
	}
	for s, h := range m.state.Shards {
		if h.Status == migrate.Absent {
			continue
		}
		if err := m.loadLanes(r, shard.ID(s), h.Birth); err != nil {
			return nil, fmt.Errorf("%w: dedup table of shard %d: %w", ErrRows, s, err)
		}
	}
	m.loadWatched(r)
	if err := cmp.Or(checkKinds(r), m.loadDue(r), m.loadCounters(r)); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRows, err)
	}
	return m, nil
}

// LoadView returns the view of the machine that the rows stand for, without
// reading their dedup tables.
func LoadView(c Config, r Reader) (*View, error) {
	m := New(c)
	if err := m.loadShards(r); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRows, err)
	}
	return m.Publish(), nil
}

// loadShards loads what stands beside the shards' keys and dedup tables.
func (m *Machine) loadShards(r Reader) error {
	err := m.loadGroup(r)
	if errors.Is(err, wire.ErrMalformed) {
		return version.Unknown("%v", err)
	} else if err != nil {
		return err
	}
	r.Scan([]byte{shardRow}, []byte{shardRow}, func(row, value []byte) bool {
		err = m.loadShard(row, value)
		return err == nil
	})
	return cmp.Or(err, m.loadTables(r), m.loadAllFeeds(r), m.loadRecords(r, []byte{txnRow}))
}

func (m *Machine) loadGroup(r Reader) error {
	if value, ok := r.Get([]byte{groupRow}); ok {
		if err := m.readGroup(value); err != nil {
			return err
		}
	}
	if value, ok := r.Get([]byte{configRow}); ok {
		cr := wire.NewReader(slices.Clone(value))
		c := shard.ReadConfig(cr)
		if err := cr.Close(); err != nil {
			return err
		}
		if len(c.Owners) != len(m.state.Shards) {
			return fmt.Errorf("config of %d shards, not %d", len(c.Owners), len(m.state.Shards))
		}
		m.state.Config = c
	}
	return nil
}

func (m *Machine) loadShard(row, value []byte) error {
	if len(row) != 3 {
		return version.Unknown("shard row %x", row)
	}
	if int(binary.BigEndian.Uint16(row[1:])) >= len(m.state.Shards) {
		return fmt.Errorf("shard row %x", row)
	}
	r := wire.NewReader(value)
	h := migrate.ReadShard(r)
	if err := r.Close(); err != nil {
		return unknownRow(row, err)
	}
	m.state.Shards[binary.BigEndian.Uint16(row[1:])] = h
	m.updateTracked(shard.ID(binary.BigEndian.Uint16(row[1:])))
	return nil
}

func (m *Machine) loadLanes(r Reader, s shard.ID, birth uint64) (err error) {
	prefix := prefixOf(laneRow, s, birth)
	r.Scan(prefix, prefix, func(row, value []byte) bool {
		rec, bad := readRecord(value)
		if bad != nil || len(row) != prefixLen+laneLen {
			err = unknownRow(row, checkLane(row[prefixLen:], value))
			return false
		}
		rec.Reply = kept(rec.Reply)
		m.dedup[s].Put(laneOf(row[prefixLen:]), rec)
		return true
	})
	if m.state.Shards[s].Status.Serves() {
		m.watchLanes(s)
	}
	return err
}

func (m *Machine) loadCounters(r Reader) (err error) {
	view := m.Publish()
	r.Scan([]byte{counterRow}, []byte{counterRow}, func(row, value []byte) bool {
		if bad := checkCounter(row[min(len(row), prefixLen):], value); bad != nil {
			err = unknownRow(row, bad)
		} else if view.holds(copyOf(row)) {
			m.setLastID(nil, row, value)
		}
		return err == nil
	})
	return err
}

// loadDue finds the first hint of each shard that has any, by seeks.
func (m *Machine) loadDue(r Seeker) (err error) {
	births(r, hintRow, func(s shard.ID, birth uint64, first []byte) {
		if int(s) < len(m.due) && m.state.Shards[s].Status != migrate.Absent && m.state.Shards[s].Birth == birth {
			if bad := checkHint(first[prefixLen:], nil); bad != nil {
				err = unknownRow(first, bad)
				return
			}
			m.due[s] = timeOf(first[prefixLen:])
		}
	})
	m.findNext()
	return err
}

// births calls fn for each copy of a shard that has rows of a kind, with its
// first row, which is valid during the call only: one seek for each, however
// many rows it has.
func births(r Seeker, kind byte, fn func(s shard.ID, birth uint64, first []byte)) {
	r.SkipScan([]byte{kind}, func(row []byte) (to []byte) {
		if len(row) < prefixLen {
			return nil
		}
		s, birth := copyOf(row)
		fn(s, birth, row)
		return above(row[:prefixLen])
	})
}

// copyOf returns which copy of which shard a row of at least prefixLen bytes belongs to.
func copyOf(row []byte) (s shard.ID, birth uint64) {
	return shard.ID(binary.BigEndian.Uint16(row[1:])), binary.BigEndian.Uint64(row[3:])
}

// above returns the least row above all that begin with prefix, nil if there is
// none of the same kind.
func above(prefix []byte) []byte {
	next := slices.Clone(prefix)
	for i := len(next) - 1; i > 0; i-- {
		if next[i]++; next[i] != 0 {
			return next
		}
	}
	return nil
}
