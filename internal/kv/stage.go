package kv

import (
	"bytes"
	"slices"
	"strconv"

	"shardkv/internal/version"
)

// Stage is the execution of a command on collections. It collects the writes, so
// that a command which fails or passes a limit changes nothing.
//
// The first error sticks and becomes the reply. After it every key looks empty and
// scans end, so handlers only need to check for it in loops that read nothing.
type Stage struct {
	call
	err         string
	opened      []*Collection
	byKey       map[Key]*Collection // the first of opened, once they are many
	written     int                 // bytes, with RowOverhead
	held        int                 // bytes gathered for the reply
	items       int                 // in held
	scanned     int                 // bytes, with RowOverhead
	uncheckedTo int                 // of scanned; no limit on reading is below it
	logged      bool
	lookedUp    int // rows
	staged      int // rows
	most        allowance
	deferred    bool // it has passed most
	inLog       bool // it is part of a log entry, not of a transaction
	trims       bool // see Trims
	pageable    bool // see Command.Pageable
	pager       *pager
	random      uint64
	kept        []byte // the free end of the memory that Copy cuts from
	Leader      Leader // see Command.Leader
}

// RowOverhead is what a row counts towards the limits beside its bytes.
const RowOverhead = 48

// needsData ends a dry run.
const needsData = "needs data"

func (x call) stage(c Command) *Stage {
	s := &Stage{call: x, logged: c.IsWrite(), random: uint64(x.Now) ^ uint64(c.Seed)<<32, pageable: c.Pageable}
	if c.Leader != nil {
		s.Leader = *c.Leader
	}
	return s
}

// run executes a staged handler.
func (s *Stage) run(spec *Spec) (Reply, []Write) {
	reply := spec.Run(s)
	if reply.Kind == Error {
		s.Fail(string(reply.Data))
	}
	for _, c := range s.opened {
		if c.dirty && c.HasFieldTimes() && c.allFieldsExpired(s.timeOf(c.db, c.Key)) { // its last live field was removed
			c.Clear()
		}
		if c.Cache != nil && c.Exists() {
			c.Cache.Flush()
		}
	}
	if size := reply.Size(); size > s.Limits.Reply.Bytes {
		s.Fail(s.Limits.Reply.Text)
	} else if size > s.Limits.WriteReply.Bytes && s.logged {
		s.Fail(s.Limits.WriteReply.Text)
	}
	if s.deferred {
		return DeferredReply, nil
	} else if s.err != "" {
		return ErrorReply(s.err), nil
	}
	writes := s.room
	for _, c := range s.opened {
		c.deleted = !c.Exists()
		// HSETEX with a time that is over reports its events even for a missing key.
		if c.dirty && (c.found || !c.deleted || slices.Contains(c.events, EventHSet)) {
			c.finishEvents(spec.Event)
			writes = append(writes, c.write())
			writes[len(writes)-1].Upkeep = s.Op == OpUpkeep
		}
	}
	return reply, writes
}

// Parser returns a stage without data, for reading the arguments.
func (c Command) Parser() *Stage {
	return &Stage{call: call{Op: c.Op, DB: c.DB, Args: c.Args, Limits: latest}}
}

// Inspect returns a stage for reading keys outside a command, at log time now.
func Inspect(v View, db uint8, now int64) *Stage {
	return &Stage{call: call{view: v, DB: db, Now: now, Limits: latest}}
}

// Spec returns the command's row.
func (s *Stage) Spec() *Spec { return s.Op.Spec() }

// dryRun returns the error that a staged handler raises before it opens a key.
func (c Command) dryRun() string {
	c.DB = noDB
	st := c.Parser()
	if reply := c.Op.Spec().Run(st); reply.Kind == Error {
		st.Fail(string(reply.Data))
	}
	if st.err == needsData {
		return ""
	}
	return st.err
}

// noDB is the database of a dry run: Parse does not know the real one, and no argument names this one.
const noDB = FunctionDB

// Fail records an error unless text is empty, and returns a reply for the handler to end with.
func (s *Stage) Fail(text string) Reply {
	if s.err == "" {
		s.err = text
	}
	return Reply{}
}

// InLog says whether the command is part of a log entry, whose outcome a release fixes.
func (s *Stage) InLog() bool { return s.inLog }

// Failed says whether an error is recorded.
func (s *Stage) Failed() bool { return s.err != "" }

// FailArity is Fail for a wrong number of arguments.
func (s *Stage) FailArity() Reply { return s.Fail(ArityText(s.Op.Spec())) }

// Trims frees a command that removes elements from the limit on what a write reads, from cluster
// version 3 on. What could be built up can then be trimmed.
func (s *Stage) Trims() { s.trims = s.Version >= version.LargeCollections }

// Hold counts an item that the handler keeps in memory for its reply or its writes.
func (s *Stage) Hold(size int) {
	switch s.held += size + ReplyOverhead; {
	case s.pager != nil && s.pager.listing != nil: // its pages end by themselves
	case !s.logged && s.held > s.Limits.Reply.Bytes:
		s.Fail(s.Limits.Reply.Text)
	case s.held > s.Limits.Write.Bytes:
		s.Fail(s.Limits.Write.Text)
	}
	s.items++
	s.checkRoom()
}

// Release undoes Hold for an item that the handler has dropped.
func (s *Stage) Release(size int) { s.held, s.items = s.held-size-ReplyOverhead, s.items-1 }

// Keep copies bytes out of a scan, and counts them.
func (s *Stage) Keep(p []byte) []byte {
	s.Hold(len(p))
	return s.Copy(p)
}

// KeepCandidate is Keep for an item that may be released. It shares no allocation, since the
// few items that stay would keep the memory of all.
func (s *Stage) KeepCandidate(p []byte) []byte {
	s.Hold(len(p))
	return append([]byte{}, p...)
}

// The memory that Copy cuts from grows with the reply, in pieces of up to maxPiece bytes.
const maxPiece = 4 << 10

// Copy is Keep without the counting. Short copies share an allocation.
func (s *Stage) Copy(p []byte) []byte {
	if len(p) == 0 || len(p) > maxPiece/8 {
		return append([]byte{}, p...)
	}
	if len(p) > len(s.kept) {
		s.kept = make([]byte, max(len(p), min(s.held-ReplyOverhead, maxPiece)))
	}
	kept := s.kept[:len(p):len(p)]
	s.kept = s.kept[copy(kept, p):]
	return kept
}

// Bulk is Keep for an item of the reply.
func (s *Stage) Bulk(p []byte) Reply { return BulkReply(s.Keep(p)) }

// Rand returns a number below n. In a logged command it depends on replicated state only.
func (s *Stage) Rand(n uint64) uint64 {
	s.random += 0x9e3779b97f4a7c15
	return Mix(s.random) % n
}

// Open returns the collection at a key, empty if there is none. A key of another
// type fails the command. Opening a key twice gives the same collection.
func (s *Stage) Open(key []byte, t Type) *Collection {
	c := s.OpenAny(s.DB, key)
	if !c.Exists() {
		c.Type = t
	} else if c.Type != t {
		s.Fail(TextWrongType)
		return s.Open(key, t)
	}
	return c
}

// OpenAny is Open for a key of any type, strings included.
func (s *Stage) OpenAny(db uint8, key []byte) *Collection {
	if s.view == nil {
		s.Fail(needsData)
	}
	if s.Failed() {
		return &Collection{Stage: s}
	}
	if c := s.findOpened(db, key); c != nil {
		return c
	}
	v, found := s.lookupIn(db, key)
	v, whole := s.inlined(db, key, v)
	s.random += v.ID<<40 + v.Revision<<20
	c := &Collection{Stage: s, pending: pending{Value: v, stored: v, db: db, Key: key}, found: found, present: found}
	if !whole || found && !c.Exists() { // no command stores an empty collection
		s.Fail(TextTorn)
		return &Collection{Stage: s}
	}
	s.opened = append(s.opened, c)
	return c
}

func (s *Stage) findOpened(db uint8, key []byte) *Collection {
	if len(s.opened) <= fewKeys {
		for _, c := range s.opened {
			if c.db == db && bytes.Equal(c.Key, key) {
				return c
			}
		}
		return nil
	}
	if s.byKey == nil {
		s.byKey = map[Key]*Collection{}
	}
	for _, c := range s.opened[len(s.byKey):] {
		s.byKey[Key{c.db, string(c.Key)}] = c
	}
	return s.byKey[Key{db, string(key)}]
}

// Replace returns an empty collection in the place of whatever the key holds. Read
// the sources first: one of them may be this key.
func (s *Stage) Replace(key []byte, t Type) *Collection {
	c := s.OpenAny(s.DB, key)
	c.Clear()
	c.Type, c.replaced = t, true
	return c
}

// IntText returns n in decimal.
func IntText(n int64) []byte { return strconv.AppendInt(nil, n, 10) }
