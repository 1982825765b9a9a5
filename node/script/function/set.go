// Package function stores the libraries of FUNCTION LOAD for the whole cluster.
//
// They are the fields of one hash, kv.FunctionKey, so they are replicated, moved and backed up
// like any key. The field without a name holds a digest of the others. A node keeps the
// libraries that it read last, and reads only that digest to learn whether they are current.
//
// The package runs no Lua, and knows neither connections nor transactions.
package function

import (
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"
	"strings"

	"shardkv/internal/wire"
	"shardkv/node/script"
)

// Set is all libraries at one instant. It is never changed.
type Set struct {
	digest    string // "" if there are none
	libraries map[string]*library
	functions map[string]Entry // by the name in lower case
	bytes     int              // of the libraries as they are stored
}

// Entry is a function with its library.
type Entry struct {
	*script.Function
	Library *script.Library
}

// library is a script.Library with the size and digest of its encoding.
type library struct {
	*script.Library
	bytes  int
	digest [sha256.Size]byte
}

func newSet(libraries map[string]*library) *Set {
	s, sum := &Set{libraries: libraries, functions: map[string]Entry{}}, sha256.New()
	for _, l := range s.sorted() {
		sum.Write(l.digest[:])
		s.bytes += l.bytes
		for i := range l.Functions {
			s.functions[strings.ToLower(l.Functions[i].Name)] = Entry{&l.Functions[i], l.Library}
		}
	}
	if len(libraries) > 0 {
		s.digest = string(sum.Sum(nil))
	}
	return s
}

func (s *Set) sorted() []*library {
	return slices.SortedFunc(maps.Values(s.libraries), func(a, b *library) int { return cmp.Compare(a.Name, b.Name) })
}

// Find returns a function by its name in any case.
func (s *Set) Find(name []byte) (Entry, bool) {
	e, ok := s.functions[strings.ToLower(string(name))]
	return e, ok
}

// Has says whether there is a library of a name.
func (s *Set) Has(name string) bool { return s.libraries[name] != nil }

const formatVersion = 1

// encode stores the functions beside the source, so that reading a library need not run it.
func encode(l *script.Library) []byte {
	b := wire.AppendUvarints(wire.AppendString([]byte{formatVersion}, l.Source), uint64(len(l.Functions)))
	for _, f := range l.Functions {
		b = wire.AppendStrings(wire.AppendString(b, f.Name), f.Names())
		if b = wire.AppendBool(b, f.Description != nil); f.Description != nil {
			b = wire.AppendString(b, *f.Description)
		}
	}
	return b
}

func decode(data []byte) (*library, error) {
	r := wire.NewReader(data)
	r.Version(formatVersion, "library")
	l, err := script.NewLibrary(r.String())
	if err != nil {
		return nil, cmp.Or(r.Err(), err)
	}
	l.Functions = make([]script.Function, r.Count(3))
	for i := range l.Functions {
		f := &l.Functions[i]
		f.Name, f.Shebang = r.String(), true
		for _, flag := range r.Strings() {
			if !f.Set(flag) {
				r.Fail("flag %.40q", flag)
			}
		}
		if r.Bool() {
			f.Description = new(r.String())
		}
	}
	return &library{l, len(data), sha256.Sum256(data)}, r.Close()
}
