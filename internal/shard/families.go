package shard

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"shardkv/internal/wire"
)

// Limits of Families. Every key is compared with every pattern.
const (
	MaxPatterns     = 64
	MaxPatternBytes = 256
)

// Families are the rules by which keys share a shard without a hash tag. They are fixed when a
// cluster forms, from cluster version 5 on. They never change, and nil has no rules.
//
// A family is a list of patterns. In a pattern a final * is any text, and {} is the shortest text
// that fits, which then counts as the key's hash tag. The keys of a family's other patterns hash
// like the first of those. A real hash tag wins, and then the first pattern that matches.
type Families struct {
	lists    [][]string
	patterns []pattern
}

type pattern struct {
	prefix, suffix []byte // around the {}, if there is one
	tagged, open   bool   // it has {}; it ends with *
	name           string // without {}, the pattern that its keys hash like
	slot           uint16 // of name
}

// ParseFamilies checks lists of patterns. It returns nil if there are none.
func ParseFamilies(lists [][]string) (*Families, error) {
	if len(lists) == 0 {
		return nil, nil
	}
	f := &Families{lists: lists}
	for _, list := range lists {
		if len(list) == 0 {
			return nil, fmt.Errorf("a family is empty: list its patterns, or remove it")
		}
		name := ""
		for _, text := range list {
			p, err := parsePattern(text)
			if err != nil {
				return nil, err
			}
			if !p.tagged && name == "" {
				name = text
			}
			if !p.tagged {
				p.name = name
				p.slot = Slot([]byte(name))
			}
			f.patterns = append(f.patterns, p)
		}
	}
	if len(f.patterns) > MaxPatterns {
		return nil, fmt.Errorf("%d patterns: want %d or fewer", len(f.patterns), MaxPatterns)
	}
	return f, nil
}

func parsePattern(text string) (p pattern, err error) {
	body, open := strings.CutSuffix(text, "*")
	prefix, suffix, tagged := strings.Cut(body, "{}")
	switch {
	case len(text) > MaxPatternBytes:
		err = fmt.Errorf("%.40q… has %d bytes: want %d or fewer", text, len(text), MaxPatternBytes)
	case body == "":
		err = fmt.Errorf(`%q names no keys or all: want a name or a prefix, as in "jobs:*"`, text)
	case strings.Contains(body, "*"):
		err = fmt.Errorf(`%q has a * that is not its end: use {} for the part that varies, as in "jobs:{}:*"`, text)
	case strings.ContainsAny(prefix+suffix, "{}"):
		err = fmt.Errorf(`%q has braces other than one empty pair: want {} once, as in "jobs:{}:*"`, text)
	case tagged && open && suffix == "":
		err = fmt.Errorf(`%q does not say where {} ends: put a separator before the *, as in "jobs:{}:*"`, text)
	}
	return pattern{prefix: []byte(prefix), suffix: []byte(suffix), tagged: tagged, open: open}, err
}

// match says whether a key fits, and returns the text that stands for {}. That is never empty.
func (p *pattern) match(key []byte) (tag []byte, ok bool) {
	rest, ok := bytes.CutPrefix(key, p.prefix)
	switch {
	case !ok:
		return nil, false
	case !p.tagged:
		return nil, p.open || len(rest) == 0
	case len(rest) == 0:
		return nil, false
	case p.open:
		n := bytes.Index(rest[1:], p.suffix)
		return rest[:n+1], n >= 0
	}
	tag, ok = bytes.CutSuffix(rest, p.suffix)
	return tag, ok && len(tag) > 0
}

// find returns the pattern that decides where a key lies, or nil.
func (f *Families) find(key []byte) (_ *pattern, tag []byte) {
	if f == nil || len(key) == 0 {
		return nil, nil
	}
	for i := range f.patterns {
		p := &f.patterns[i]
		if len(p.prefix) > 0 && p.prefix[0] != key[0] { // spares most keys the call
			continue
		}
		if tag, ok := p.match(key); ok && hashTag(key) == nil {
			return p, tag
		}
	}
	return nil, nil
}

// Slot returns the slot that decides a key's shard. Unlike the function Slot, it is never shown to clients.
func (f *Families) Slot(key []byte) uint16 {
	switch p, tag := f.find(key); {
	case p == nil:
		return Slot(key)
	case p.tagged:
		return crc16(tag) % Slots
	default:
		return p.slot
	}
}

// Spans says whether keys have several such slots.
func (f *Families) Spans(keys [][]byte) bool {
	if len(keys) < 2 {
		return false
	}
	first := f.Slot(keys[0])
	return slices.ContainsFunc(keys[1:], func(key []byte) bool { return f.Slot(key) != first })
}

// Name describes the keys that hash like a key because of a rule, or returns "".
func (f *Families) Name(key []byte) string {
	switch p, tag := f.find(key); {
	case p == nil:
		return ""
	case !p.tagged:
		return p.name
	case p.open:
		return string(slices.Concat(p.prefix, tag, p.suffix)) + "*"
	}
	return string(key)
}

// Lists returns what ParseFamilies was given. It must not be changed.
func (f *Families) Lists() [][]string {
	if f == nil {
		return nil
	}
	return f.lists
}

// Equal says whether two have the same patterns in the same order.
func (f *Families) Equal(other *Families) bool {
	return slices.EqualFunc(f.Lists(), other.Lists(), slices.Equal)
}

// MarshalJSON encodes the lists.
func (f *Families) MarshalJSON() ([]byte, error) { return json.Marshal(f.Lists()) }

// UnmarshalJSON decodes what MarshalJSON wrote.
func (f *Families) UnmarshalJSON(data []byte) error {
	var lists [][]string
	if err := json.Unmarshal(data, &lists); err != nil {
		return err
	}
	parsed, err := ParseFamilies(lists)
	if parsed != nil {
		*f = *parsed
	}
	return err
}

// Append appends the encoding of f.
func (f *Families) Append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(f.Lists())))
	for _, list := range f.Lists() {
		b = wire.AppendStrings(b, list)
	}
	return b
}

// ReadFamilies reads what Append wrote.
func ReadFamilies(r *wire.Reader) *Families {
	lists := make([][]string, r.Int(MaxPatterns))
	for i := range lists {
		lists[i] = r.Strings()
	}
	f, err := ParseFamilies(lists)
	if err != nil || f == nil {
		r.Fail("key families: %v", err)
	}
	return f
}

// Map tells the shard of a key.
type Map struct {
	Shards   int
	Families *Families
}

// Of returns the shard of a key.
func (m Map) Of(key []byte) ID { return OfSlot(m.Families.Slot(key), m.Shards) }

// Displaced says whether a key lies in another shard than its Redis slot does.
func (m Map) Displaced(key []byte) bool { return m.Families != nil && m.Of(key) != Of(key, m.Shards) }
