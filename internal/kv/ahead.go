package kv

import (
	"fmt"

	"shardkv/internal/wire"
)

// ClockTolerance is by how many ms two clocks may differ and still count as agreeing.
const ClockTolerance = 2000

// Clocks is a group's log time, less its offset, beside a node's wall clock, in ms. Wall is 0 if it is unknown.
// They differ while only some hosts' clocks have been set back, and below cluster version 9.
// A logged command never depends on it.
type Clocks struct{ Log, Wall int64 }

// LogAhead says whether log time has run ahead of the wall clock.
func (k Clocks) LogAhead() bool { return k.Wall != 0 && k.Log-k.Wall > ClockTolerance }

// Refuses says whether a command names an expiry that only log time has passed. Executing it
// would delete a key that its client means to keep.
func (k Clocks) Refuses(c Command) bool {
	if !k.LogAhead() {
		return false
	}
	for at := range c.loadedFieldTimes() {
		if k.disagree(at) {
			return true
		}
	}
	return k.disagree(c.absoluteExpiry())
}

func (k Clocks) disagree(at int64) bool { return k.Wall < at && at <= k.Log }

// Refusal is the reply to a command that k refuses.
func (k Clocks) Refusal() Reply {
	return ErrorReply(fmt.Sprintf("ERR the key would expire at once, because log time is %d s ahead of the clock: use a relative expiry, and see `shardkv status`",
		(k.Log-k.Wall)/1000))
}

// absoluteExpiry returns the point in time that a valid command names as an expiry, or 0.
func (c Command) absoluteExpiry() int64 {
	if !c.Op.Spec().fits(len(c.Args)) {
		return 0
	}
	if expiresAt := c.Op.Spec().ExpiresAt; expiresAt != nil {
		return expiresAt(c.Parser())
	}
	var o options
	var refusal string
	switch c.Op {
	case OpSet:
		o, refusal = parseSet(c)
	case OpMSetEx:
		o, refusal = parseMSetEx(c)
	case OpGetEx:
		o, refusal = parseOptions(c.Op, c.Args[1:])
	case OpExpireAt, OpPExpireAt:
		var cond condition
		cond, refusal = parseExpireOptions(c)
		o.expiry = cond.expiry
	case OpLoad:
		header := wire.NewReader(c.Args[1])
		header.Uvarint() // the type
		return int64(header.Uvarint())
	}
	if refusal != "" || o.expiry.unit != atSeconds && o.expiry.unit != atMillis {
		return 0
	}
	return o.expiry.amount
}
