//lint:file-ignore ST1005 Clients get these errors in the words of Redis.

package function

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"shardkv/internal/kv"
	"shardkv/node/script"
)

// Limits of all libraries together. They fit one reply between nodes.
const (
	maxLibraries = 1000
	maxBytes     = 4 << 20
)

// sharedReadTime is how long a client waits for another's reading of the libraries.
const sharedReadTime = time.Second

var errFull = fmt.Errorf("ERR a cluster holds at most %d libraries, of %d MiB together; delete some with FUNCTION DELETE", maxLibraries, maxBytes>>20)

// Exec runs a command, linearizably or in a transaction.
type Exec func(kv.Command) kv.Reply

// do runs a command on the hash. Words are its arguments behind the key.
func (exec Exec) do(name string, words ...string) (kv.Reply, error) {
	args := [][]byte{[]byte(name), []byte(kv.FunctionKey)}
	for _, word := range words {
		args = append(args, []byte(word))
	}
	cmd, err := kv.Parse(args)
	if err != nil {
		return kv.Reply{}, err
	}
	cmd.DB, cmd.AllowOOM = kv.FunctionDB, len(words) == 2 // a new digest alone adds no data
	p := exec(cmd)
	if p.Kind == kv.Error {
		return p, errors.New(string(p.Data))
	}
	return p, nil
}

// Cache keeps the libraries that a node has seen last. The zero value is ready.
type Cache struct {
	last    atomic.Pointer[Set]
	reading atomic.Pointer[chan struct{}] // is closed when a client has read them
}

// Read returns the current libraries.
func (c *Cache) Read(exec Exec) (*Set, error) {
	digest, err := exec.do("hget", "")
	if err != nil {
		return nil, err
	} else if digest.Kind == kv.Nil {
		return new(Set), nil
	}
	if s := c.find(digest.Data); s != nil {
		return s, nil
	}
	// After a change all clients of the node miss at once, and one reads for the others.
	if done := make(chan struct{}); c.reading.CompareAndSwap(nil, &done) {
		defer func() { c.reading.Store(nil); close(done) }()
	} else if other := c.reading.Load(); other != nil {
		select {
		case <-*other:
		case <-time.After(sharedReadTime):
		}
	}
	if s := c.find(digest.Data); s != nil {
		return s, nil
	}
	return c.readAll(exec)
}

func (c *Cache) find(digest []byte) *Set {
	if s := c.last.Load(); s != nil && s.digest == string(digest) {
		return s
	}
	return nil
}

// readAll computes the digest anew, since a restore may not have stored all fields yet.
func (c *Cache) readAll(exec Exec) (*Set, error) {
	all, err := exec.do("hgetall")
	if err != nil {
		return nil, err
	}
	libraries := map[string]*library{}
	for pair := range slices.Chunk(all.Items, 2) {
		if name := string(pair[0].Data); name != "" {
			if libraries[name], err = decode(pair[1].Data); err != nil {
				return nil, fmt.Errorf("ERR cannot read library '%.*s': %w; use a newer release, or FUNCTION FLUSH", kv.MaxQuoted, name, err)
			}
		}
	}
	s := newSet(libraries)
	c.last.Store(s)
	return s, nil
}

// Decode returns the library in a field of the hash, as a backup has it. It returns nil for the field
// that holds no library.
func Decode(field, value []byte) (*script.Library, error) {
	if len(field) == 0 {
		return nil, nil
	}
	l, err := decode(value)
	if err != nil {
		return nil, fmt.Errorf("cannot read library %.100q: %w", field, err)
	}
	return l.Library, nil
}

// Holds says whether the set has a library with the same source.
func (s *Set) Holds(l *script.Library) bool {
	return s.Has(l.Name) && s.libraries[l.Name].Source == l.Source
}

// Put adds or replaces libraries, in the transaction that has read the set. If it refuses one, it writes nothing.
func (c *Cache) Put(exec Exec, s *Set, added ...*script.Library) error {
	if err := s.checkNames(added); err != nil || len(added) == 0 {
		return err
	}
	libraries := map[string]*library{}
	maps.Copy(libraries, s.libraries)
	var fields []string
	for _, l := range added {
		data := encode(l)
		libraries[l.Name] = &library{l, len(data), sha256.Sum256(data)}
		fields = append(fields, l.Name, string(data))
	}
	s = newSet(libraries)
	if len(libraries) > maxLibraries || s.bytes > maxBytes {
		return errFull
	}
	c.last.Store(s) // harmless if the transaction fails: its digest is then never read
	_, err := exec.do("hset", append([]string{"", s.digest}, fields...)...)
	return err
}

// checkNames refuses a function that two libraries would have.
func (s *Set) checkNames(added []*script.Library) error {
	replaced, owners := map[string]bool{}, map[string]*script.Library{}
	for _, l := range added {
		replaced[l.Name] = true
	}
	for _, l := range added {
		for _, f := range l.Functions {
			name := strings.ToLower(f.Name)
			old, exists := s.functions[name]
			if exists && !replaced[old.Library.Name] || owners[name] != nil && owners[name] != l {
				return fmt.Errorf("ERR Function %s already exists", f.Name)
			}
			owners[name] = l
		}
	}
	return nil
}

// ReplaceAll is Put, and then deletes all other libraries.
func (c *Cache) ReplaceAll(exec Exec, s *Set, added []*script.Library) error {
	if len(added) == 0 {
		return Flush(exec)
	}
	others := maps.Clone(s.libraries)
	for _, l := range added {
		delete(others, l.Name)
	}
	err := c.Put(exec, new(Set), added...)
	if err == nil && len(others) > 0 {
		_, err = exec.do("hdel", slices.Sorted(maps.Keys(others))...)
	}
	return err
}

// Delete removes a library, in the transaction that has read the set.
func (c *Cache) Delete(exec Exec, s *Set, name string) error {
	libraries := maps.Clone(s.libraries)
	if delete(libraries, name); len(libraries) == 0 {
		return Flush(exec)
	}
	s = newSet(libraries)
	c.last.Store(s)
	_, err := exec.do("hdel", name)
	if err == nil {
		_, err = exec.do("hset", "", s.digest)
	}
	return err
}

// Flush removes all libraries.
func Flush(exec Exec) error {
	_, err := exec.do("del")
	return err
}
