package notify

import (
	"errors"
	"strings"

	"shardkv/internal/kv"
)

// Flags is a value of notify-keyspace-events: the classes of events, and the bits below.
type Flags uint32

const (
	module Flags = 1 << (16 + iota) // there are no modules
	keyspace
	keyevent

	allClasses = Flags(kv.ClassGeneric|kv.ClassString|kv.ClassList|kv.ClassSet|kv.ClassHash|kv.ClassZSet|kv.ClassExpired|kv.ClassStream|kv.ClassEvicted) | module
)

// letters are in the order in which Redis shows them.
var letters = []struct {
	letter rune
	flags  Flags
}{
	{'A', allClasses}, {'g', Flags(kv.ClassGeneric)}, {'$', Flags(kv.ClassString)}, {'l', Flags(kv.ClassList)},
	{'s', Flags(kv.ClassSet)}, {'h', Flags(kv.ClassHash)}, {'z', Flags(kv.ClassZSet)}, {'x', Flags(kv.ClassExpired)},
	{'e', Flags(kv.ClassEvicted)}, {'t', Flags(kv.ClassStream)}, {'d', module}, {'n', Flags(kv.ClassNew)}, {'K', keyspace}, {'E', keyevent},
}

var (
	errLetter  = errors.New("Invalid event class character. Use 'Ag$lshzxeKEtdn'.") //lint:ignore ST1005 the text is that of Redis
	errKeyMiss = errors.New("reads have no events, so leave out 'm'")
)

// ParseFlags reads a value of notify-keyspace-events.
func ParseFlags(text string) (f Flags, err error) {
	for _, letter := range text {
		var named Flags
		for _, l := range letters {
			if l.letter == letter {
				named = l.flags
			}
		}
		if letter == 'm' {
			return 0, errKeyMiss
		} else if named == 0 {
			return 0, errLetter
		}
		f |= named
	}
	return f, nil
}

// String returns the shortest text of the flags.
func (f Flags) String() string {
	var text strings.Builder
	for _, l := range letters {
		if f&l.flags == l.flags {
			text.WriteRune(l.letter)
			f &^= l.flags
		}
	}
	return text.String()
}

// selects says whether an event goes to a kind of channel, keyspace or keyevent.
func (f Flags) selects(kind Flags, e kv.Event) bool { return f&kind != 0 && f&Flags(e.Class()) != 0 }
