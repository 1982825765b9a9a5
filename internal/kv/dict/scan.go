package dict

import (
	"cmp"
	"slices"
	"strconv"

	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
	"shardkv/internal/version"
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
		show := items
		if d.Len > 0 {
			pattern, count, noValues := scanOptions(s, t, s.Args[2:])
			if noValues {
				show = func(page []Entry) []kv.Reply { return Names(inInsertionOrder(page)) }
			}
			page, next = d.page(cursor, pattern, count)
		}
		return kv.ArrayOf(kv.BulkReply(kv.IntText(int64(next))), kv.ArrayOf(show(page)...))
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

// noValuesOption is the kv.Spec.NewOption of HSCAN. Each of its other options has an argument.
func noValuesOption(c kv.Command) kv.Option {
	for i := 2; i < len(c.Args); i += 2 {
		if kv.IsWord(c.Args[i], kv.NoValues) {
			return kv.Option{Name: kv.NoValues, Since: version.ScanNoValues}
		}
	}
	return kv.Option{}
}

func scanOptions(s *kv.Stage, t kv.Type, args [][]byte) (pattern []byte, count int64, noValues bool) {
	pattern, count = []byte("*"), 10
	for i := 0; i < len(args); i++ {
		switch {
		case kv.IsWord(args[i], "MATCH") && i+1 < len(args):
			i++
			pattern = args[i]
		case kv.IsWord(args[i], "COUNT") && i+1 < len(args):
			i++
			count = s.AtLeast(args[i], 1, kv.TextSyntax)
		case kv.IsWord(args[i], kv.NoValues) && (s.Version >= version.ScanNoValues || !s.InLog()):
			if t != kv.Hash {
				s.Fail("ERR NOVALUES option can only be used in HSCAN")
			}
			noValues = true
		default:
			s.Fail(kv.TextSyntax)
		}
	}
	if len(pattern) > glob.MaxPattern {
		s.Fail("ERR pattern exceeds maximum allowed size (" + strconv.Itoa(glob.MaxPattern) + " bytes)")
	}
	return pattern, count, noValues
}

// page looks at count entries from a cursor on, and at all further ones of the last
// one's hash. It returns those that match, and the next cursor, which is 0 at the end.
func (d Dict) page(cursor uint64, pattern []byte, count int64) (entries []Entry, next uint64) {
	if cursor>>48 != 0 {
		return nil, 0
	}
	if d.HasFieldTimes() {
		return d.timedPage(cursor, pattern, count)
	}
	if d.compact() {
		count = d.Len
	}
	return d.pageOf(entryRow, cursor, pattern, count)
}

// timedPage is page for a hash with timed fields.
func (d Dict) timedPage(cursor uint64, pattern []byte, count int64) (entries []Entry, next uint64) {
	if d.compact() {
		d.Each(func(name, value []byte) bool {
			if kv.Hash48(name) >= cursor && glob.Match(pattern, name, false) {
				entries = append(entries, d.keep(name, value))
			}
			return true
		})
		return entries, 0
	}
	if d.untimed() != 0 {
		entries, next = d.pageOf(entryRow, cursor, pattern, count)
	}
	if d.FieldTimes().Last.At <= d.Stage.Now {
		return entries, next
	}
	// Both kinds of rows share the cursor, so that a field is not missed when its expiry comes or goes.
	for _, e := range entries {
		d.Stage.Release(len(e.Name) + len(e.Value)) // only the merged page has to fit a reply
	}
	timed, nextTimed := d.pageOf(timedRow, cursor, pattern, count)
	if next == 0 || nextTimed != 0 && nextTimed < next {
		next = nextTimed
	}
	return mergePages(append(entries, timed...), next)
}

// mergePages keeps the entries before the next cursor, which it lowers if they are too large.
func mergePages(entries []Entry, next uint64) ([]Entry, uint64) {
	slices.SortFunc(entries, func(a, b Entry) int { return cmp.Compare(kv.Hash48(a.Name), kv.Hash48(b.Name)) })
	size, last := 0, uint64(0)
	for i, e := range entries {
		position := kv.Hash48(e.Name)
		if next != 0 && position >= next {
			return entries[:i], next
		}
		if size > maxPageBytes && position != last {
			return entries[:i], position
		}
		size += len(e.Name) + len(e.Value) + 2*kv.ReplyOverhead
		last = position
	}
	return entries, next
}

// pageOf is page for one kind of rows. Expired fields count like those that do not match.
func (d Dict) pageOf(kind byte, cursor uint64, pattern []byte, count int64) (entries []Entry, next uint64) {
	size, last := 0, cursor
	d.Scan(rowsFrom(kind, cursor, min(count, d.Len)+1), func(sub, value []byte) bool {
		if d.TooShort(sub, nameOffset) {
			return false
		}
		position := positionOf(sub)
		if (count <= 0 || size > maxPageBytes) && position != last {
			next = position
			return false
		}
		name := d.nameOf(sub)
		f := field{sub: sub, row: value, live: true}
		if kind == timedRow {
			f = d.timedField(name, sub, value)
		}
		if f.live && glob.Match(pattern, name, false) {
			numbered := d.numbered(f)
			entries = append(entries, d.keep(name, numbered))
			size += len(numbered) - len(f.stored())
		}
		count, size, last = count-1, size+len(name)+len(value)+2*kv.ReplyOverhead, position
		return true
	})
	return entries, next
}

// compact says whether Redis would return the whole dict, whatever the COUNT.
func (d Dict) compact() bool {
	fits := func(name, value []byte) bool { return len(name) <= compactBytes && len(payload(value)) <= compactBytes }
	switch n := d.count(); {
	case n <= compactMembers, d.Type == kv.Hash && n <= compactFields:
	case d.Type == kv.Set && n <= compactIntegers:
		fits = func(name, _ []byte) bool { _, ok := kv.ParseInt(name); return ok }
	default:
		return false
	}
	all := true
	d.Each(func(name, value []byte) bool { all = fits(name, value); return all })
	return all
}
