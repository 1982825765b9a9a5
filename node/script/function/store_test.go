package function

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"shardkv/internal/kv"
	_ "shardkv/internal/kv/commands"
	"shardkv/node/script"
)

type noKeys struct{ kv.View }

func (noKeys) Get(uint8, []byte) (kv.Value, bool) { return kv.Value{}, false }

// store is a cluster that counts its commands by name.
type store struct {
	rows  *kv.Overlay
	calls map[string]int
}

func newStore() *store { return &store{kv.NewOverlay(noKeys{}), map[string]int{}} }

func (s *store) exec(cmd kv.Command) kv.Reply {
	s.calls[cmd.Name()]++
	p, writes := kv.Exec(s.rows, cmd, 1)
	s.rows.Apply(writes)
	return p
}

func (s *store) read(t *testing.T, c *Cache) *Set {
	t.Helper()
	set, err := c.Read(s.exec)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func (s *store) load(t *testing.T, c *Cache, name string, padding int) error {
	t.Helper()
	l, err := script.NewLibrary(fmt.Sprintf("#!lua name=%s\nredis.register_function{function_name='%[1]s', description='d', flags={'no-writes'}, callback=function() end} --%s",
		name, strings.Repeat("x", padding)))
	if err == nil {
		err = l.Register(t.Context(), new(script.Cache), script.Input{Timeout: time.Minute, Log: slog.New(slog.DiscardHandler)})
	}
	if err != nil {
		t.Fatal(err)
	}
	return c.Put(s.exec, s.read(t, c), l)
}

func TestAnotherNodeReadsAllOncePerChange(t *testing.T) {
	s := newStore()
	var writer, reader Cache
	for i, name := range []string{"a", "b"} {
		if err := s.load(t, &writer, name, 0); err != nil {
			t.Fatal(err)
		}
		for range 3 {
			if f, ok := s.read(t, &reader).Find([]byte(strings.ToUpper(name))); !ok || !f.NoWrites || !f.Shebang || *f.Description != "d" {
				t.Fatalf("function %s: %+v", name, f.Function)
			}
		}
		if s.calls["hgetall"] != i+1 {
			t.Fatalf("%d whole reads after %d changes", s.calls["hgetall"], i+1)
		}
	}
	for _, name := range []string{"a", "b"} {
		if err := writer.Delete(s.exec, s.read(t, &writer), name); err != nil || s.read(t, &reader).Has(name) {
			t.Fatalf("%s is not deleted: %v", name, err)
		}
	}
}

func TestLoadThatDidNotCommitIsNotSeen(t *testing.T) {
	s := newStore()
	var c Cache
	attempt := &store{kv.NewOverlay(s.rows), s.calls}
	if s.load(t, &c, "kept", 0) != nil || attempt.load(t, &c, "lost", 0) != nil {
		t.Fatal("a load failed")
	}
	if set := s.read(t, &c); !set.Has("kept") || set.Has("lost") {
		t.Errorf("libraries: %v", set.libraries)
	}
}

func TestLibrariesAreBounded(t *testing.T) {
	const size, fitting = 500_000, maxBytes / 500_000
	s := newStore()
	var c Cache
	for i := range fitting + 1 {
		if err := s.load(t, &c, fmt.Sprint("l", i), size); (err == errFull) != (i == fitting) {
			t.Fatalf("library %d: %v", i, err)
		}
	}
	if n := len(s.read(t, new(Cache)).libraries); n != fitting {
		t.Errorf("%d libraries are stored", n)
	}
}
