package consensus

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/base/durable"
	"shardkv/internal/consensus/raftlog"
	"shardkv/internal/version"
)

func wantUnknown(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, version.ErrUnknown) || errors.Is(err, ErrDamaged) || errors.Is(err, ErrDataLoss) || strings.Contains(err.Error(), "\n") {
		t.Errorf("%v, want only ErrUnknown, in one line", err)
	}
}

// failure waits until the replica has failed, and returns why.
func (w *world) failure(r *Replica) error {
	w.t.Helper()
	w.until(20*time.Second, "failure", func() bool { return r.Status().Failed != nil })
	return r.Status().Failed
}

// refusesToOpen expects ErrUnknown from Open, and no change in any file.
func refusesToOpen(t *testing.T, w *world, id string) {
	t.Helper()
	dir := filepath.Join(w.dir, id)
	before := filesIn(t, dir)
	_, err := w.tryStart(id)
	wantUnknown(t, err)
	if !maps.EqualFunc(before, filesIn(t, dir), bytes.Equal) {
		t.Error("the files were changed")
	}
}

func headerOf(id string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(id)}
}

// If this fails, an entry of a newer release ends the process or has its replica deleted.
func TestUnknownEntry(t *testing.T) {
	t.Parallel()
	for name, entry := range map[string]raft.Log{
		"version":       {Data: append([]byte{envelopeVersion + 1}, seal(Command, nil)[1:]...)},
		"kind":          {Data: seal(99, nil)},
		"type":          {Type: 99},
		"configuration": {Type: raft.LogConfiguration, Data: []byte{0xc1}},
		"role":          {Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "a", Suffrage: 9}}})},
	} {
		run := func(when string, f func(*testing.T, *world, *Replica)) {
			t.Run(name+" "+when, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t)
					l := w.form("a")
					synctest.Wait()
					entry.Index, entry.Term = l.raft.LastIndex()+1, l.Term()
					f(t, w, l)
				})
			})
		}
		run("at open", func(t *testing.T, w *world, l *Replica) {
			if err := l.log.StoreLog(&entry); err != nil {
				t.Fatal(err)
			}
			w.stop("a")
			refusesToOpen(t, w, "a")
		})
		run("received", func(t *testing.T, w *world, l *Replica) {
			q := &raft.AppendEntriesRequest{RPCHeader: headerOf("b"), Term: entry.Term + 1,
				PrevLogEntry: entry.Index - 1, PrevLogTerm: entry.Term, Entries: []*raft.Log{&entry}, LeaderCommitIndex: entry.Index}
			if err := w.start("b").trans.Endpoint.AppendEntries("a", "a", q, new(raft.AppendEntriesResponse)); err == nil {
				t.Error("the entry was answered")
			}
			wantUnknown(t, w.failure(l))
		})
		if entry.Type == raft.LogCommand {
			run("at apply", func(t *testing.T, w *world, l *Replica) {
				l.raft.Apply(entry.Data, 0)
				wantUnknown(t, w.failure(l))
			})
		}
	}
}

// If this fails, a file of a newer release is deleted, overwritten or taken for damage.
func TestUnknownFile(t *testing.T) {
	t.Parallel()
	sealed := func(content string) func([]byte) []byte {
		return func([]byte) []byte { return durable.Seal([]byte(content)) }
	}
	edited := func(old, new string) func([]byte) []byte {
		return func(b []byte) []byte {
			return durable.Seal(bytes.Replace(b[:len(b)-crc32.Size], []byte(old), []byte(new), 1))
		}
	}
	for _, c := range []struct {
		file   string
		change func([]byte) []byte
	}{
		{"floor", sealed("\x02")},
		{"held", sealed("\x02")},
		{"received.meta", sealed("\x02")},
		{"log/synced", sealed("\x02")},
		{"log/meta", sealed(`{"Log":7,"Version":2}`)},
		{"log/meta", edited(`{`, `{"More":1,`)},
		{"log/meta", edited(`"Codec":`, `"Codec":7`)},
		{"log/00000000000000000001-0000000000000000.wal", func(b []byte) []byte {
			commit := 40 + (binary.LittleEndian.Uint32(b[36:])+7)/8*8 // behind the header and one entry
			b[7] = 1
			binary.LittleEndian.PutUint32(b[commit+4:], crc32.Checksum(b[:commit], castagnoli))
			return b
		}},
	} {
		t.Run(c.file, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				dir := w.form("a").c.Dir
				w.stop("a")
				if err := os.WriteFile(filepath.Join(dir, c.file), c.change(filesIn(t, dir)[c.file]), 0o600); err != nil {
					t.Fatal(err)
				}
				refusesToOpen(t, w, "a")
			})
		})
	}
}

func TestUnknownMembership(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		if err := w.form("a").checkpoint(); err != nil {
			t.Fatal(err)
		}
		w.stop("a")
		w.tune = func(c *Config) { c.Machine.(*machine).now.Membership[0]++ }
		refusesToOpen(t, w, "a")
	})
}

// If this fails, a snapshot of a newer release is sent again and again.
func TestUnknownSnapshot(t *testing.T) {
	t.Parallel()
	wantUnknown(t, checkRequest(&raft.InstallSnapshotRequest{SnapshotVersion: 2}))
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		_, all := lag(w)
		w.tune = func(c *Config) { c.Machine.(*machine).refuse = version.Unknown("stream") }
		wantUnknown(t, w.failure(w.start("c")))
		w.stop("c")
		w.tune = nil
		w.start("c")
		w.same(all...)
	})
}

// olderMachine stops at the command "new".
type olderMachine struct{ Machine }

func (m olderMachine) Apply(entries []Entry) []any {
	i := slices.IndexFunc(entries, func(e Entry) bool { return string(e.Data) == "new" })
	if i < 0 {
		return m.Machine.Apply(entries)
	}
	results := make([]any, len(entries))
	copy(results, m.Machine.Apply(entries[:i]))
	results[i] = version.Unknown("command")
	return results
}

// If this fails, the log is compacted past an entry that only a newer release can apply.
func TestNewerReleaseReplays(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a")
		all := append([]string{"old", "new"}, slices.Repeat([]string{"later"}, 2*raftlog.MinTrailing)...)
		for _, cmd := range all {
			w.propose(l, cmd)
		}
		w.stop("a")
		w.tune = func(c *Config) {
			c.Machine, c.Bounds.SnapshotEntries, c.Bounds.TrailingEntries = olderMachine{c.Machine}, 1, 1
		}
		l = w.start("a")
		wantUnknown(t, w.failure(l))
		if _, err := l.fsm.Snapshot(); err == nil {
			t.Error("a failed replica begins a checkpoint")
		}
		w.stop("a")
		w.tune = nil
		w.start("a")
		w.same(all...)
	})
}
