// Package settings holds what CONFIG SET, ACL SETUSER, `cache set` and `feed create` change for the
// whole cluster. The ctrler stores it. The package is pure.
package settings

import (
	"shardkv/internal/wire"
)

// Settings are the values in force. The zero value has the defaults. They need cluster
// version 3, and nodes read them from the registry.
type Settings struct {
	Num    uint64 // of changes so far
	Events string // notify-keyspace-events
}

// Change is a command of the ctrler's log.
type Change struct{ Events string }

// A Change starts like every command of the ctrler's log.
const (
	commandVersion      = 1
	TagChange      byte = 25
)

// With returns the settings after a change.
func (s Settings) With(c Change) Settings { return Settings{s.Num + 1, c.Events} }

// Append appends the encoding that Read reads.
func (s Settings) Append(b []byte) []byte {
	return wire.AppendString(wire.AppendUvarints(b, s.Num), s.Events)
}

// Read reads what Settings.Append wrote.
func Read(r *wire.Reader) Settings { return Settings{r.Uvarint(), r.String()} }

// Kind names the command for errors.
func (Change) Kind() string { return "settings" }

// Append appends the command.
func (c Change) Append(b []byte) []byte {
	return wire.AppendString(append(b, commandVersion, TagChange), c.Events)
}

// ReadChange reads a Change behind its tag.
func ReadChange(r *wire.Reader) Change { return Change{r.String()} }
