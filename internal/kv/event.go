package kv

import (
	"iter"
	"slices"

	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// Event is what a command has done to a key, as Redis's keyspace notifications name it.
// Writes have events from cluster version 3 on.
type Event uint8

// The numbers are in the log: new events go at the end.
const (
	EventDel Event = iota + 1
	EventExpire
	EventPersist
	EventRenameFrom
	EventRenameTo
	EventCopyTo
	EventMoveFrom
	EventMoveTo
	EventRestore
	EventExpired
	EventSet
	EventSetRange
	EventSetBit
	EventAppend
	EventIncrBy
	EventIncrByFloat
	EventPFAdd
	EventLPush
	EventRPush
	EventLPop
	EventRPop
	EventLInsert
	EventLSet
	EventLRem
	EventLTrim
	EventSortStore
	EventHSet
	EventHDel
	EventHIncrBy
	EventHIncrByFloat
	EventSAdd
	EventSRem
	EventSPop
	EventSUnionStore
	EventSInterStore
	EventSDiffStore
	EventZAdd
	EventZIncr
	EventZRem
	EventZRemRangeByRank
	EventZRemRangeByScore
	EventZRemRangeByLex
	EventZPopMin
	EventZPopMax
	EventZRangeStore
	EventZUnionStore
	EventZInterStore
	EventZDiffStore
	EventGeoSearchStore
	EventGeoRadiusStore
	EventXAdd
	EventXTrim
	EventXDel
	EventXSetID
	EventXGroupCreate
	EventXGroupSetID
	EventXGroupDestroy
	EventXGroupCreateConsumer
	EventXGroupDelConsumer
	EventNew   // derived from the others; a write has it only if none of them tells of the key
	EventFlush // in a transaction; it has no class, since Redis reports none

	// Since cluster version 4.
	EventHExpire
	EventHPersist
	EventHExpired

	EventEvicted // since cluster version 6; no write carries it

	EventPiece // a load has added a later piece of the key; since cluster version 9, and without a class
)

// Quiet as a Command.Event gives the command's writes no events.
const Quiet Event = 255

// Class is a set of the classes of events that notify-keyspace-events selects.
type Class uint16

// The classes.
const (
	ClassGeneric Class = 1 << iota
	ClassString
	ClassList
	ClassSet
	ClassHash
	ClassZSet
	ClassExpired
	ClassStream
	ClassNew
	ClassEvicted
)

var events = [...]struct {
	name  string
	class Class
}{
	EventDel:                  {"del", ClassGeneric},
	EventExpire:               {"expire", ClassGeneric},
	EventPersist:              {"persist", ClassGeneric},
	EventRenameFrom:           {"rename_from", ClassGeneric},
	EventRenameTo:             {"rename_to", ClassGeneric},
	EventCopyTo:               {"copy_to", ClassGeneric},
	EventMoveFrom:             {"move_from", ClassGeneric},
	EventMoveTo:               {"move_to", ClassGeneric},
	EventRestore:              {"restore", ClassGeneric},
	EventExpired:              {"expired", ClassExpired},
	EventSet:                  {"set", ClassString},
	EventSetRange:             {"setrange", ClassString},
	EventSetBit:               {"setbit", ClassString},
	EventAppend:               {"append", ClassString},
	EventIncrBy:               {"incrby", ClassString},
	EventIncrByFloat:          {"incrbyfloat", ClassString},
	EventPFAdd:                {"pfadd", ClassString},
	EventLPush:                {"lpush", ClassList},
	EventRPush:                {"rpush", ClassList},
	EventLPop:                 {"lpop", ClassList},
	EventRPop:                 {"rpop", ClassList},
	EventLInsert:              {"linsert", ClassList},
	EventLSet:                 {"lset", ClassList},
	EventLRem:                 {"lrem", ClassList},
	EventLTrim:                {"ltrim", ClassList},
	EventSortStore:            {"sortstore", ClassList},
	EventHSet:                 {"hset", ClassHash},
	EventHDel:                 {"hdel", ClassHash},
	EventHIncrBy:              {"hincrby", ClassHash},
	EventHIncrByFloat:         {"hincrbyfloat", ClassHash},
	EventSAdd:                 {"sadd", ClassSet},
	EventSRem:                 {"srem", ClassSet},
	EventSPop:                 {"spop", ClassSet},
	EventSUnionStore:          {"sunionstore", ClassSet},
	EventSInterStore:          {"sinterstore", ClassSet},
	EventSDiffStore:           {"sdiffstore", ClassSet},
	EventZAdd:                 {"zadd", ClassZSet},
	EventZIncr:                {"zincr", ClassZSet},
	EventZRem:                 {"zrem", ClassZSet},
	EventZRemRangeByRank:      {"zremrangebyrank", ClassZSet},
	EventZRemRangeByScore:     {"zremrangebyscore", ClassZSet},
	EventZRemRangeByLex:       {"zremrangebylex", ClassZSet},
	EventZPopMin:              {"zpopmin", ClassZSet},
	EventZPopMax:              {"zpopmax", ClassZSet},
	EventZRangeStore:          {"zrangestore", ClassZSet},
	EventZUnionStore:          {"zunionstore", ClassZSet},
	EventZInterStore:          {"zinterstore", ClassZSet},
	EventZDiffStore:           {"zdiffstore", ClassZSet},
	EventGeoSearchStore:       {"geosearchstore", ClassZSet},
	EventGeoRadiusStore:       {"georadiusstore", ClassZSet},
	EventXAdd:                 {"xadd", ClassStream},
	EventXTrim:                {"xtrim", ClassStream},
	EventXDel:                 {"xdel", ClassStream},
	EventXSetID:               {"xsetid", ClassStream},
	EventXGroupCreate:         {"xgroup-create", ClassStream},
	EventXGroupSetID:          {"xgroup-setid", ClassStream},
	EventXGroupDestroy:        {"xgroup-destroy", ClassStream},
	EventXGroupCreateConsumer: {"xgroup-createconsumer", ClassStream},
	EventXGroupDelConsumer:    {"xgroup-delconsumer", ClassStream},
	EventNew:                  {"new", ClassNew},
	EventFlush:                {"flush", 0},
	EventHExpire:              {"hexpire", ClassHash},
	EventHPersist:             {"hpersist", ClassHash},
	EventHExpired:             {"hexpired", ClassHash},
	EventEvicted:              {"evicted", ClassEvicted},
	EventPiece:                {"piece", 0},
}

// Events yields all events.
func Events() iter.Seq[Event] {
	return func(yield func(Event) bool) {
		for e := EventDel; e.valid() && yield(e); e++ {
		}
	}
}

func (e Event) valid() bool { return e != 0 && int(e) < len(events) }

// String returns the name, or "" for an unknown event.
func (e Event) String() string {
	if !e.valid() {
		return ""
	}
	return events[e].name
}

// Class returns the class, or 0 for an unknown event.
func (e Event) Class() Class {
	if !e.valid() {
		return 0
	}
	return events[e].class
}

// Removes says whether the key is missing after the event.
func (e Event) Removes() bool {
	return e == EventDel || e == EventExpired || e == EventRenameFrom || e == EventMoveFrom || e == EventFlush
}

// Creates says whether the key counts as new even if it existed before the event.
func (e Event) Creates() bool { return e == EventRenameTo || e == EventCopyTo || e == EventRestore }

// Pick returns the event for this side.
func (s Side) Pick(left, right Event) Event {
	if s == Left {
		return left
	}
	return right
}

// MaxEvents bounds the events of one key in a transaction. Beyond it, each replaces the last.
const MaxEvents = 1 << 16

// singles lets most writes have their event without an allocation.
var singles = func() (all [len(events)]Event) {
	for i := range all {
		all[i] = Event(i)
	}
	return all
}()

// list returns a shared list of e alone, which is empty unless e is an event.
func (e Event) list() []Event {
	if !e.valid() {
		return nil
	}
	return singles[e : e+1 : e+1]
}

// The events of a SET with an expiry, and with one that is over.
var (
	setExpiring = []Event{EventSet, EventExpire}
	setExpired  = []Event{EventSet, EventExpire, EventExpired}
)

// appendEvents adds to a list, within MaxEvents. It never changes a list that it has only been given.
func appendEvents(list []Event, more ...Event) []Event {
	if len(list) == 0 && len(more) < MaxEvents {
		return slices.Clip(more)
	}
	for _, e := range more {
		list = append(list[:min(len(list), MaxEvents-1)], e)
	}
	return list
}

// Notify gives the key an event, and the event of the command's row no longer applies to it.
// As in Redis, the key then counts as changed even if its content is the same.
func (c *Collection) Notify(e Event) {
	if c.Stage.Version >= version.ChangeStream {
		c.events, c.dirty = appendEvents(c.events, e.list()...), true
	}
}

// NotifyOnce is Notify, unless the command has already given the key that event.
func (c *Collection) NotifyOnce(e Event) {
	if !slices.Contains(c.events, e) {
		c.Notify(e)
	}
}

// finishEvents completes the events of a changed key, once the handler has returned.
func (c *Collection) finishEvents(ofRow Event) {
	if len(c.events) == 0 || slices.Equal(c.events, EventHExpired.list()) { // which is not the command's own
		c.events = appendEvents(c.events, ofRow.list()...)
	}
	switch {
	case !c.deleted || slices.ContainsFunc(c.events, Event.Removes):
	case c.replaced: // by an empty result
		c.events = EventDel.list()
	default:
		c.events = appendEvents(c.events, EventDel)
	}
}

func readEvents(r *wire.Reader) (list []Event) {
	codes := r.Bytes()
	if len(codes) == 0 || len(codes) > MaxEvents {
		r.Fail("write with %d events", len(codes))
	}
	for _, code := range codes {
		if !Event(code).valid() {
			r.Fail("event %d", code)
		}
		list = appendEvents(list, Event(code).list()...)
	}
	return list
}
