package kv

import (
	"strconv"

	"shardkv/internal/glob"
)

// maxPageBytes ends a step of a scan early, so that no COUNT passes MaxReply.
const maxPageBytes = 1 << 20

// scanOf is the handler of HSCAN and its like. items turns a page into the reply's items.
func scanOf(t Type, items func([]entry) []Reply) func(*stage) Reply {
	return func(s *stage) Reply {
		cursor := s.cursor(s.args[1])
		d := dict{s.open(s.args[0], t)}
		var page []entry
		var next uint64
		if d.Len > 0 {
			pattern, count := s.scanOptions(s.args[2:])
			page, next = d.page(cursor, pattern, count)
		}
		return arrayOf(BulkReply(intText(int64(next))), arrayOf(items(page)...))
	}
}

// cursor reads a number as strtoul does, which accepts a sign and no digits at all.
func (s *stage) cursor(arg []byte) uint64 {
	cursor, err := strconv.ParseUint(string(trimSign(arg)), 10, 64)
	if err != nil && len(arg) > 0 {
		s.fail("ERR invalid cursor")
	}
	return cursor
}

func (s *stage) scanOptions(args [][]byte) (pattern []byte, count int64) {
	pattern, count = []byte("*"), 10
	for ; len(args) > 1; args = args[2:] {
		switch {
		case is(args[0], "MATCH"):
			pattern = args[1]
		case is(args[0], "COUNT"):
			count = s.atLeast(args[1], 1, textSyntax)
		default:
			s.fail(textSyntax)
		}
	}
	if len(args) > 0 {
		s.fail(textSyntax)
	}
	if len(pattern) > glob.MaxPattern {
		s.fail("ERR pattern exceeds maximum allowed size (" + strconv.Itoa(glob.MaxPattern) + " bytes)")
	}
	return pattern, count
}

// page looks at count entries from a cursor on, and at all further ones of the last
// one's hash. It returns those that match, and the next cursor, which is 0 at the end.
func (d dict) page(cursor uint64, pattern []byte, count int64) (entries []entry, next uint64) {
	if cursor>>48 != 0 {
		return nil, 0
	}
	if d.Len <= smallDict {
		count = d.Len
	}
	size, last := 0, cursor
	d.scan(entriesFrom(cursor, min(count, d.Len)+1), func(sub, value []byte) bool {
		position := positionOf(sub)
		if (count <= 0 || size > maxPageBytes) && position != last {
			next = position
			return false
		}
		name := d.nameOf(sub)
		if glob.Match(pattern, name, false) {
			entries = append(entries, d.keep(name, value))
		}
		count, size, last = count-1, size+len(name)+len(value)+2*replyOverhead, position
		return true
	})
	return entries, next
}
