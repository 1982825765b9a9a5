// Package series predicts which keys a script will use next.
//
// A script that uses many undeclared keys nearly always loops over a list or a counter, and
// puts a fixed prefix and suffix around each item. A wrong prediction only wastes a read.
package series

import (
	"fmt"
	"iter"
	"strconv"

	"shardkv/internal/kv"
)

const (
	minList   = 16  // items; a shorter list is not worth predicting
	maxName   = 256 // bytes of a name in which items are looked for
	maxStride = 16  // how many items a loop may skip and still be recognized
)

// Finder remembers the lists that a script may loop over. The zero value knows none.
type Finder struct {
	// The lists of an inner loop must not displace that of the outer one.
	matched, latest, longest *list
}

type list struct {
	items             []kv.Reply
	index             map[string]int // built at the first search
	shortest, longest int            // of the items, in bytes
}

// item returns an item, or its first part if it is a pair such as a member and its score.
func (l *list) item(i int) []byte {
	if parts := l.items[i].Items; len(parts) > 0 {
		return parts[0].Data
	}
	return l.items[i].Data
}

// Add notes a list.
func (f *Finder) Add(items []kv.Reply) {
	if len(items) < minList {
		return
	}
	f.latest = &list{items: items}
	if f.longest == nil || len(items) >= len(f.longest.items) {
		f.longest = f.latest
	}
}

// After returns the names that probably follow a name, or nil. They may be endless.
// used says whether the script has used a name before.
func (f *Finder) After(name string, used func(string) bool) iter.Seq[string] {
	for _, l := range []*list{f.matched, f.latest, f.longest} {
		if l == nil {
			continue
		}
		if names := l.after(name, used); names != nil {
			f.matched = l
			return names
		}
	}
	return countAfter(name, used)
}

func (l *list) buildIndex() {
	size := min(len(l.items), kv.MaxTxKeys)
	l.index = make(map[string]int, size)
	l.shortest = maxName
	for i := range size {
		item := l.item(i)
		if len(item) == 0 || len(item) > maxName {
			continue
		}
		l.index[string(item)] = i
		l.shortest = min(l.shortest, len(item))
		l.longest = max(l.longest, len(item))
	}
}

// after looks for an item within the name, the longest first.
func (l *list) after(name string, used func(string) bool) iter.Seq[string] {
	if len(name) > maxName {
		return nil
	}
	if l.index == nil {
		l.buildIndex()
	}
	for size := min(l.longest, len(name)); size >= l.shortest; size-- {
		for start := 0; start+size <= len(name); start++ {
			at, found := l.index[name[start:start+size]]
			if !found {
				continue
			}
			s := l.series(name[:start], name[start+size:], at)
			step := s.direction(used)
			if step == 0 && size == len(name) {
				step = 1 // a list of whole names, which the script may have sorted
			}
			if step != 0 {
				return s.walk(step)
			}
		}
	}
	return nil
}

func (l *list) series(prefix, suffix string, at int) series {
	return func(offset int) (string, bool) {
		i := at + offset
		if i < 0 || i >= len(l.items) || len(l.item(i)) > maxName {
			return "", false
		}
		return prefix + string(l.item(i)) + suffix, true
	}
}

// countAfter tries each number within the name as a counter, the last first.
func countAfter(name string, used func(string) bool) iter.Seq[string] {
	if len(name) > maxName {
		return nil
	}
	for end := len(name); end > 0; end-- {
		start := end
		for start > 0 && '0' <= name[start-1] && name[start-1] <= '9' {
			start--
		}
		if start == end {
			continue
		}
		s := counter(name[:start], name[start:end], name[end:])
		if step := s.direction(used); step != 0 {
			return s.walk(step)
		}
		end = start
	}
	return nil
}

func counter(prefix, digits, suffix string) series {
	at, err := strconv.Atoi(digits)
	width := 0
	if digits[0] == '0' {
		width = len(digits)
	}
	return func(offset int) (string, bool) {
		if err != nil || at+offset < 0 {
			return "", false
		}
		return fmt.Sprintf("%s%0*d%s", prefix, width, at+offset, suffix), true
	}
}

// series returns the name at some distance from the present one, if there is one.
type series func(offset int) (string, bool)

// direction returns 1 or -1 if the script has come along the series, and otherwise 0.
func (s series) direction(used func(string) bool) int {
	for distance := 1; distance <= maxStride; distance++ {
		for _, step := range []int{1, -1} {
			name, ok := s(-step * distance)
			if ok && used(name) {
				return step
			}
		}
	}
	return 0
}

func (s series) walk(step int) iter.Seq[string] {
	return func(yield func(string) bool) {
		for offset := step; ; offset += step {
			name, ok := s(offset)
			if !ok || !yield(name) {
				return
			}
		}
	}
}
