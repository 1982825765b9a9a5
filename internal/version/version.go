// Package version names the cluster versions.
//
// A cluster version says which formats the nodes of a cluster may write to
// their logs and disks and send to each other. It rises only once every member
// understands the next one, and never falls. Code that writes a new format
// compares the version of its Raft group, or of its node, with a feature in features.go.
//
// To add a version, add its constant and move Latest. After its release, move Floor, and
// delete the comparisons with it outside the state machines.
package version

import (
	"errors"
	"fmt"
)

// Cluster is a cluster version.
type Cluster uint8

// Version N came with release 0.N.0. The first release has no notion of versions.
const (
	V1 Cluster = 1
	V2 Cluster = 2
	V3 Cluster = 3
	V4 Cluster = 4
	V5 Cluster = 5
	V6 Cluster = 6
	V7 Cluster = 7
	V8 Cluster = 8
	V9 Cluster = 9

	// Oldest is the version of a log before its first Upgrade entry.
	Oldest = V1
	// Floor is the lowest version at which a node talks to peers and serves: the highest of the previous
	// release. Lower ones matter only where logs are replayed and stored data is read.
	Floor = V8
	// Latest is the highest version that this program supports.
	Latest = V9
)

// ErrUnknown marks data that matches its checksum but has a version, kind or
// option that this program does not know. Such data is not damaged: whoever
// meets it stops, and neither deletes nor interprets it.
var ErrUnknown = errors.New("written by a newer release of shardkv: run that release on this host")

// Unknown returns an ErrUnknown that says what was met.
func Unknown(format string, args ...any) error {
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), ErrUnknown)
}

// Require returns nil if a cluster at version have allows what needs version
// need, and otherwise an error that tells the operator what to do.
func Require(what string, need, have Cluster) error {
	if have >= need {
		return nil
	}
	return fmt.Errorf("%s needs cluster version %d, and this cluster is at %d: upgrade every node, then run shardkv upgrade finalize", what, need, have)
}
