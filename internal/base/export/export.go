// Package export lets a store describe a snapshot before it writes it. Raft has to name a
// snapshot's last entry first, and could otherwise send it only from a finished file.
package export

import "io"

// Header describes a state that is about to be written.
type Header struct {
	Index, Term     uint64
	Membership      []byte
	MembershipIndex uint64
	DiskBytes       int64 // about what the state takes on disk
}

// Writer takes a snapshot.
type Writer interface {
	io.Writer
	// Begin is called once, before the first Write.
	Begin(h Header) error
}
