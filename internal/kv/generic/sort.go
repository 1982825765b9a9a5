package generic

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/kv/list"
	"shardkv/internal/kv/zset"
	"shardkv/internal/version"
)

type sortOptions struct {
	descending, alpha, unsorted bool
	offset, count               int64
	by                          []byte // a pattern with a star, or nil
	gets                        [][]byte
	store                       [][]byte
}

// hasPatterns says whether the command needs a PatternSort.
func (o sortOptions) hasPatterns() bool {
	return o.by != nil || slices.ContainsFunc(o.gets, func(get []byte) bool { return string(get) != "#" })
}

// A group cannot read the keys that a pattern names, so no node sends it such a command.
const textSortPattern = "ERR SORT does not read other keys through BY or GET patterns; use a script"

func readSortOptions(s *kv.Stage) (o sortOptions) {
	o.count = -1
	for rest := s.Args[1:]; len(rest) > 0 && !s.Failed(); {
		switch word, more := rest[0], len(rest) > 1; {
		case kv.IsWord(word, "ASC") || kv.IsWord(word, "DESC"):
			o.descending, rest = kv.IsWord(word, "DESC"), rest[1:]
		case kv.IsWord(word, "ALPHA"):
			o.alpha, rest = true, rest[1:]
		case len(rest) > 2 && kv.IsWord(word, "LIMIT"):
			o.offset, o.count, rest = s.Int(rest[1]), s.Int(rest[2]), rest[3:]
		case more && kv.IsWord(word, "STORE") && s.Spec().Flags.Has(kv.FlagWrite):
			o.store, rest = rest[1:2], rest[2:]
		case more && kv.IsWord(word, "BY") && !bytes.ContainsRune(rest[1], '*'):
			o.unsorted, rest = true, rest[2:]
		case more && kv.IsWord(word, "BY"):
			o.by, rest = rest[1], rest[2:]
		case more && kv.IsWord(word, "GET"):
			o.gets, rest = append(o.gets, rest[1]), rest[2:]
		default:
			s.Fail(kv.TextSyntax)
		}
	}
	return o
}

func sortKeys(c kv.Command) [][]byte {
	return append(c.Args[:1:1], readSortOptions(c.Parser()).store...)
}

func sortOnlyReads(c kv.Command) bool { return len(sortKeys(c)) == 1 }

func sort(s *kv.Stage) kv.Reply {
	o := readSortOptions(s)
	source := s.OpenAny(s.DB, s.Args[0])
	if o.hasPatterns() {
		return s.Fail(textSortPattern)
	}
	var items []kv.Reply
	for _, e := range o.limit(sorted(source, o)) {
		items = append(items, kv.BulkReply(e.text))
		for i := 1; i < len(o.gets) && !s.Failed(); i++ {
			items = append(items, s.Bulk(e.text))
		}
	}
	if o.store == nil {
		return kv.ArrayOf(items...)
	}
	result := list.List{Collection: s.Replace(o.store[0], kv.List)}
	for _, item := range items {
		result.Push(kv.Right, item.Data)
	}
	return kv.IntReply(result.Len)
}

type sortElement struct {
	text   []byte
	number float64
	weight []byte // what BY has found; nil = nothing
}

func (o sortOptions) limit(elements []sortElement) []sortElement {
	elements = elements[min(max(o.offset, 0), int64(len(elements))):]
	if o.count >= 0 {
		elements = elements[:min(o.count, int64(len(elements)))]
	}
	return elements
}

func compareNumbers(a, b sortElement) int {
	return cmp.Or(cmp.Compare(a.number, b.number), bytes.Compare(a.text, b.text))
}

const textSortNumber = "ERR One or more scores can't be converted into double"

func sorted(c *kv.Collection, o sortOptions) (elements []sortElement) {
	s := c.Stage
	if !c.Exists() {
		return nil
	} else if c.Type != kv.List && c.Type != kv.Set && c.Type != kv.ZSet {
		s.Fail(kv.TextWrongType)
		return nil
	}
	wanted := int64(math.MaxInt64)
	if o.count >= 0 && s.Version >= version.LargeCollections { // version 2 counts every element towards the limits
		wanted = min(max(o.offset, 0), c.Len) + min(o.count, c.Len)
	}
	position := 0.0
	c.Items(func(item [][]byte) bool {
		e, ok := sortElement{text: s.KeepCandidate(item[0])}, true
		if position++; o.unsorted && c.Type != kv.Set {
			e.number = position
		} else if !o.alpha && !o.unsorted && len(e.text) > 0 {
			e.number, ok, _ = zset.ParseDouble(e.text)
		}
		if !ok || math.IsNaN(e.number) {
			s.Fail(textSortNumber)
		}
		if elements = append(elements, e); int64(len(elements))/2 >= wanted {
			o.sort(elements, compareNumbers)
			for _, dropped := range elements[wanted:] {
				s.Release(len(dropped.text))
			}
			elements = elements[:wanted]
		}
		return true
	})
	o.sort(elements, compareNumbers)
	return elements
}

func (o sortOptions) sort(elements []sortElement, compare func(a, b sortElement) int) {
	if o.descending {
		slices.SortFunc(elements, func(a, b sortElement) int { return compare(b, a) })
	} else {
		slices.SortFunc(elements, compare)
	}
}
