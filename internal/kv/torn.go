package kv

import (
	"fmt"
	"iter"

	"shardkv/internal/version"
)

// A key is torn if its header disagrees with its rows. Before cluster version 4, the loss of a
// group during a transaction in parts could leave one, even with the rows of another type.
// A handler may answer wrongly for such a key, but it must end, and must not panic.

// TextTorn is the error of a command that cannot go on with a torn key.
const TextTorn = "ERR the key is torn: its header disagrees with its elements; remove it with DEL"

// maxShownName is how many characters of a key's name a message shows.
const maxShownName = 200

// Quoted returns the key for a message to an operator, on one line.
func (k Key) Quoted() string {
	text := fmt.Sprintf("%.*q", maxShownName, k.Name)
	if len([]rune(k.Name)) > maxShownName {
		text += "..."
	}
	if k.DB != 0 {
		text += fmt.Sprintf(" in database %d", DBNumber(k.DB))
	}
	return text
}

// ToleratesTorn says whether the command must pass over missing rows wherever earlier releases
// did, because its outcome is part of their logs.
func (s *Stage) ToleratesTorn() bool { return s.inLog && s.Version < version.TornKeyErrors }

// RowsMissing fails a command that has not found the rows that a header counts, unless ToleratesTorn.
func (s *Stage) RowsMissing() {
	if !s.ToleratesTorn() {
		s.Fail(TextTorn)
	}
}

// TooShort fails the command if a subkey lacks the bytes that its handler decodes, and says so.
func (c *Collection) TooShort(sub []byte, least int) bool {
	if len(sub) < least {
		c.Stage.Fail(TextTorn)
	}
	return len(sub) < least
}

// Rows yields subkeys and values in ascending order, under the rules of Collection.Scan.
type Rows = iter.Seq2[[]byte, []byte]

// Check says whether the rows of a collection agree with its header and with each other. It takes
// them once, and its memory does not grow with their number.
type Check func(c *Collection, rows Rows) bool

var checks = [typeEnd]Check{Paged: checkPages}

// RegisterCheck sets the check of a type of collection, during initialization.
func RegisterCheck(t Type, check Check) { checks[t] = check }

// IsTorn reads all rows of a key, and says whether they disagree with its header.
func IsTorn(v View, db uint8, key []byte, header Value) bool {
	if header.Type == String {
		return false
	}
	c := openStored(v, db, key, header)
	var size int64
	whole := checks[c.Type](c, func(yield func(sub, value []byte) bool) {
		c.Scan(Range{}, func(sub, value []byte) bool {
			size += int64(len(sub) + len(value))
			return yield(sub, value)
		})
	})
	if whole && c.HasDiscarded() {
		size = c.storedBytes()
	}
	return !whole || size != c.Bytes || !c.Exists() || c.Stage.Failed()
}

// storedBytes measures what Bytes counts, which includes the discarded rows.
func (c *Collection) storedBytes() (size int64) {
	c.scanStored(Range{}, func(sub, value []byte) bool {
		if sub[0] == shadowPrefix {
			sub = sub[1:]
		}
		size += int64(len(sub) + len(value))
		return true
	})
	return size
}

// checkPages is the Check of a long string.
func checkPages(c *Collection, rows Rows) bool {
	var pages, end int64
	for sub, page := range rows {
		if !c.isPage(sub, page) {
			return false
		}
		pages++
		end = c.pageOffset(sub) + int64(len(page))
	}
	return pages == c.Len && end == c.StringSize()
}

func (c *Collection) isPage(sub, page []byte) bool {
	return len(sub) == pageSubLen && len(page) > 0 && int64(len(page)) <= c.PageSize() && c.pageOffset(sub)+int64(len(page)) <= c.StringSize()
}
