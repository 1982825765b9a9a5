package kv

import (
	"bytes"
	"math"
	"strconv"
)

// stage is the execution of a command on collections. It collects the writes, so
// that a command which fails or passes a limit changes nothing.
//
// The first error sticks and becomes the reply. After it every key looks empty and
// scans end, so handlers only need to check for it in loops that read nothing.
type stage struct {
	call
	err     string
	opened  []*collection
	written int // bytes, with rowOverhead
	held    int // bytes gathered for the reply
	scanned int // bytes, with rowOverhead
	logged  bool
	random  uint64
	ahead   int64 // see Command.Ahead
}

// rowOverhead is what a row counts towards the limits beside its bytes.
const rowOverhead = 48

// needsData ends a dry run.
const needsData = "needs data"

// run executes a staged handler.
func (x call) run(s *Spec, c Command) (Reply, []Write) {
	st := &stage{call: x, logged: s.Flags.Has(FlagWrite), random: uint64(x.now) ^ uint64(c.Seed)<<32, ahead: c.Ahead}
	reply := s.run(st)
	if reply.Kind == Error {
		st.fail(string(reply.Data))
	}
	if size := reply.Size(); size > MaxReply {
		st.fail(textReplySize)
	} else if size > MaxWriteReply && st.logged {
		st.fail(textWriteReplySize)
	}
	if st.err != "" {
		return ErrorReply(st.err), nil
	}
	writes := x.room
	for _, c := range st.opened {
		if c.deleted = !c.exists(); c.dirty && (c.found || !c.deleted) {
			writes = append(writes, c.write())
		}
	}
	return reply, writes
}

// dryRun returns the error that a staged handler raises before it opens a key.
func (c Command) dryRun() string {
	st := &stage{call: call{op: c.Op, args: c.Args, db: noDB}}
	if reply := c.Op.spec().run(st); reply.Kind == Error {
		st.fail(string(reply.Data))
	}
	if st.err == needsData {
		return ""
	}
	return st.err
}

// noDB is the database of a dry run: Parse does not know the real one.
const noDB = math.MaxUint8

// fail records an error unless text is empty, and returns a reply for the handler to end with.
func (s *stage) fail(text string) Reply {
	if s.err == "" {
		s.err = text
	}
	return Reply{}
}

func (s *stage) failed() bool { return s.err != "" }

func (s *stage) failArity() Reply { return s.fail(arityText(s.op.spec())) }

// int reads an integer argument.
func (s *stage) int(arg []byte) int64 { return s.intFrom(arg, math.MinInt64, textNotInt) }

// intFrom reads an integer that is at least least, or fails with text and returns 0.
func (s *stage) intFrom(arg []byte, least int64, text string) int64 {
	n, ok := parseInt(arg)
	if !ok || n < least {
		s.fail(text)
		return 0
	}
	return n
}

// atLeast is intFrom with the usual error for what is no integer.
func (s *stage) atLeast(arg []byte, least int64, text string) int64 {
	s.int(arg)
	return s.intFrom(arg, least, text)
}

// negatable reads an integer whose negation is one too.
func (s *stage) negatable(arg []byte) int64 {
	return s.atLeast(arg, -math.MaxInt64,
		"ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807")
}

// timeout reads the seconds of a blocking command and returns them in ms; 0 = none.
func (s *stage) timeout(arg []byte) int64 {
	f, text := parseFloat(arg)
	if text != "" {
		s.fail("ERR timeout is not a float or out of range")
		return 0
	}
	seconds, _ := f.Float64()
	switch ms := math.Ceil(seconds * 1000); {
	case ms < 0:
		s.fail("ERR timeout is negative")
	case ms >= math.MaxInt64:
		s.fail("ERR timeout is out of range")
	default:
		return int64(ms)
	}
	return 0
}

// hold counts an item that the handler keeps in memory for its reply or its writes.
func (s *stage) hold(size int) {
	if s.held += size + replyOverhead; !s.logged && s.held > MaxReply {
		s.fail(textReplySize)
	} else if s.held > MaxWrite {
		s.fail(textWriteSize)
	}
}

// keep copies bytes out of a scan, and counts them.
func (s *stage) keep(p []byte) []byte {
	s.hold(len(p))
	return append([]byte{}, p...)
}

// bulk is keep for an item of the reply.
func (s *stage) bulk(p []byte) Reply { return BulkReply(s.keep(p)) }

// rand returns a number below n. In a logged command it depends on replicated state only.
func (s *stage) rand(n uint64) uint64 {
	s.random += 0x9e3779b97f4a7c15
	return mix(s.random) % n
}

// open returns the collection at a key, empty if there is none. A key of another
// type fails the command. Opening a key twice gives the same collection.
func (s *stage) open(key []byte, t Type) *collection {
	c := s.openAny(s.db, key)
	if !c.exists() {
		c.Type = t
	} else if c.Type != t {
		s.fail(textWrongType)
		return s.open(key, t)
	}
	return c
}

// openAny is open for a key of any type, strings included.
func (s *stage) openAny(db uint8, key []byte) *collection {
	if s.view == nil {
		s.fail(needsData)
	}
	if s.failed() {
		return &collection{stage: s}
	}
	for _, c := range s.opened {
		if c.db == db && bytes.Equal(c.key, key) {
			return c
		}
	}
	v, found := s.lookupIn(db, key)
	s.random += v.ID<<40 + v.Revision<<20
	c := &collection{stage: s, pending: pending{Value: v, stored: v, db: db, key: key}, found: found, present: found}
	s.opened = append(s.opened, c)
	return c
}

// replace returns an empty collection in the place of whatever the key holds. Read
// the sources first: one of them may be this key.
func (s *stage) replace(key []byte, t Type) *collection {
	c := s.openAny(s.db, key)
	c.clear()
	c.Type = t
	return c
}

func intText(n int64) []byte { return strconv.AppendInt(nil, n, 10) }
