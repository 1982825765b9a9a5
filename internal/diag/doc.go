// Package diag holds the answers of the commands that diagnose a cluster: space, inspect,
// slowlog, clients and events.
//
// The types travel between nodes as gob and to the CLI and the web page as JSON, so the
// names of their fields are a format. JSON cannot hold a string that is not UTF-8, so such
// a string also comes in a field whose name ends in _base64.
package diag

import (
	"encoding/base64"
	"time"
	"unicode/utf8"
)

const (
	// Budget bounds the time for one answer.
	Budget = 30 * time.Second
	// DefaultCount and MaxCount are the lengths of a list.
	DefaultCount = 50
	MaxCount     = 1000
	// DefaultEventAge is how far back events are listed.
	DefaultEventAge = 24 * time.Hour
)

// Base64 returns the encoding of a text that JSON would damage, and "" for any other.
func Base64(text string) string {
	if utf8.ValidString(text) {
		return ""
	}
	return base64.StdEncoding.EncodeToString([]byte(text))
}

// Raw returns the bytes that a field and its _base64 field stand for.
func Raw(text, encoded string) string {
	if raw, _ := base64.StdEncoding.DecodeString(encoded); len(raw) > 0 {
		return string(raw)
	}
	return text
}

// Cut returns at most so many bytes of a text. It does not split a character.
func Cut(text string, bytes int) string {
	if len(text) <= bytes {
		return text
	}
	for end := bytes; end > max(bytes-utf8.UTFMax, 0); end-- {
		if utf8.RuneStart(text[end]) {
			return text[:end]
		}
	}
	return text[:bytes]
}

// List is an answer that was gathered from all nodes.
type List[T any] struct {
	Items      []T      `json:"items"`
	Unanswered []string `json:"unanswered,omitempty"` // nodes whose part is missing
	OwnOnly    bool     `json:"own_only,omitempty"`   // what other users did is left out
}
