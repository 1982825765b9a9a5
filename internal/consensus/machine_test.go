package consensus

import (
	"encoding/json"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/export"
)

// disk is what of a machine outlives its process.
type disk struct {
	mu    sync.Mutex
	saved []byte
}

type content struct {
	Meta
	Commands []string
	Indexes  []uint64
}

// machine keeps every command it was given, in order.
type machine struct {
	disk     *disk
	mu       sync.Mutex
	now      content
	installs int
	exports  atomic.Int32
	during   func()                                // if not nil, called by Export once the state is read
	send     func(w io.Writer, state []byte) error // if not nil, writes for Export
	refuse   error                                 // of Install
	failed   error                                 // of Checkpoint, and of Install once the state is on disk
	slow     time.Duration                         // Install takes so long
	stuck    bool                                  // Apply applies the first entry only
}

func openMachine(d *disk) *machine {
	m := &machine{disk: d}
	if d.saved != nil {
		if err := json.Unmarshal(d.saved, &m.now); err != nil {
			panic(err)
		}
	}
	return m
}

func (m *machine) Apply(entries []Entry) []any {
	m.mu.Lock()
	defer m.mu.Unlock()
	results := make([]any, len(entries))
	for i, e := range entries {
		if m.stuck && i > 0 {
			break
		}
		m.now.Meta = m.now.After(e)
		if e.Kind == Command {
			m.now.Commands = append(m.now.Commands, string(e.Data))
			m.now.Indexes = append(m.now.Indexes, e.Index)
			results[i] = "ok " + string(e.Data)
		}
	}
	return results
}

func (m *machine) Meta() Meta {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.now.Meta
}

func (m *machine) commands() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]string{}, m.now.Commands...)
}

func (m *machine) encode() ([]byte, Meta) {
	m.mu.Lock()
	defer m.mu.Unlock()
	b, err := json.Marshal(m.now)
	if err != nil {
		panic(err)
	}
	return b, m.now.Meta
}

func (m *machine) Checkpoint() (Meta, error) {
	b, meta := m.encode()
	m.disk.mu.Lock()
	defer m.disk.mu.Unlock()
	m.disk.saved = b
	return meta, m.failed
}

func (m *machine) Export(w export.Writer) (Meta, error) {
	b, meta := m.encode()
	m.exports.Add(1)
	if m.during != nil {
		m.during()
	}
	h := export.Header{Index: meta.Index, Term: meta.Term, Membership: meta.Membership, MembershipIndex: meta.MembershipIndex}
	h.DiskBytes = int64(len(b) / 4) // as if compressed
	if err := w.Begin(h); err != nil {
		return meta, err
	}
	if m.send != nil {
		return meta, m.send(w, b)
	}
	_, err := w.Write(b)
	return meta, err
}

func (m *machine) Install(r io.Reader) error {
	if m.refuse != nil {
		return m.refuse
	}
	var b json.RawMessage
	if err := json.NewDecoder(r).Decode(&b); err != nil {
		return err
	}
	pass(m.slow)
	var c content
	if err := json.Unmarshal(b, &c); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.disk.saved = b
	if m.failed != nil {
		return m.failed
	}
	m.now = c
	m.installs++
	return nil
}
