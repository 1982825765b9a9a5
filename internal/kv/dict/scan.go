package dict

import (
	"strconv"

	"shardkv/internal/glob"
	"shardkv/internal/kv"
)

// maxPageBytes ends a step of a scan early, so that no COUNT passes MaxReply.
const maxPageBytes = 1 << 20

// The sizes up to which Redis keeps a collection compact by default, and scans it in one step.
const (
	compactMembers  = 128
	compactFields   = 512
	compactIntegers = 512
	compactBytes    = 64
)

// ScanOf is the handler of HSCAN and its like. items turns a page into the reply's items.
func ScanOf(t kv.Type, items func([]Entry) []kv.Reply) func(*kv.Stage) kv.Reply {
	return func(s *kv.Stage) kv.Reply {
		cursor := cursorArg(s, s.Args[1])
		d := Dict{s.Open(s.Args[0], t)}
		var page []Entry
		var next uint64
		if d.Len > 0 {
			pattern, count := scanOptions(s, s.Args[2:])
			page, next = d.page(cursor, pattern, count)
		}
		return kv.ArrayOf(kv.BulkReply(kv.IntText(int64(next))), kv.ArrayOf(items(page)...))
	}
}

// cursorArg reads a number as strtoul does, which accepts a sign and no digits at all.
func cursorArg(s *kv.Stage, arg []byte) uint64 {
	cursor, err := strconv.ParseUint(string(kv.TrimSign(arg)), 10, 64)
	if err != nil && len(arg) > 0 {
		s.Fail("ERR invalid cursor")
	}
	return cursor
}

func scanOptions(s *kv.Stage, args [][]byte) (pattern []byte, count int64) {
	pattern, count = []byte("*"), 10
	for ; len(args) > 1; args = args[2:] {
		switch {
		case kv.IsWord(args[0], "MATCH"):
			pattern = args[1]
		case kv.IsWord(args[0], "COUNT"):
			count = s.AtLeast(args[1], 1, kv.TextSyntax)
		default:
			s.Fail(kv.TextSyntax)
		}
	}
	if len(args) > 0 {
		s.Fail(kv.TextSyntax)
	}
	if len(pattern) > glob.MaxPattern {
		s.Fail("ERR pattern exceeds maximum allowed size (" + strconv.Itoa(glob.MaxPattern) + " bytes)")
	}
	return pattern, count
}

// page looks at count entries from a cursor on, and at all further ones of the last
// one's hash. It returns those that match, and the next cursor, which is 0 at the end.
func (d Dict) page(cursor uint64, pattern []byte, count int64) (entries []Entry, next uint64) {
	if cursor>>48 != 0 {
		return nil, 0
	}
	if d.compact() {
		count = d.Len
	}
	size, last := 0, cursor
	d.Scan(entriesFrom(cursor, min(count, d.Len)+1), func(sub, value []byte) bool {
		if d.TooShort(sub, nameOffset) {
			return false
		}
		position := positionOf(sub)
		if (count <= 0 || size > maxPageBytes) && position != last {
			next = position
			return false
		}
		name := d.nameOf(sub)
		if glob.Match(pattern, name, false) {
			entries = append(entries, d.keep(name, value))
		}
		count, size, last = count-1, size+len(name)+len(value)+2*kv.ReplyOverhead, position
		return true
	})
	return entries, next
}

// compact says whether Redis would return the whole dict, whatever the COUNT.
func (d Dict) compact() bool {
	fits := func(name, value []byte) bool { return len(name) <= compactBytes && len(payload(value)) <= compactBytes }
	switch {
	case d.Len <= compactMembers, d.Type == kv.Hash && d.Len <= compactFields:
	case d.Type == kv.Set && d.Len <= compactIntegers:
		fits = func(name, _ []byte) bool { _, ok := kv.ParseInt(name); return ok }
	default:
		return false
	}
	all := true
	d.Each(func(name, value []byte) bool { all = fits(name, value); return all })
	return all
}
