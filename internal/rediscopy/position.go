package rediscopy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// position says which data one primary of the source held, and how new it was.
type position struct {
	Process string `json:"process"`
	Replica bool   `json:"replica,omitempty"` // The source that the user has named may be one.

	// A replication id and offset name a state of the data. A promoted replica gets a new id, and
	// remembers how far it had come under the former one.
	ID           string `json:"id,omitempty"`
	Offset       int64  `json:"offset,omitempty"`
	FormerID     string `json:"former_id,omitempty"`
	FormerOffset int64  `json:"former_offset,omitempty"`
}

// positions has those of all primaries, by address.
type positions map[string]position

func (s survey) positions() positions {
	all := positions{}
	for addr, p := range s {
		at := position{
			Process: cmp.Or(p.info["run_id"], addr+" "+p.info["process_id"]),
			Replica: p.isReplica(),
			ID:      p.info["master_replid"],
			Offset:  p.info.int("master_repl_offset"),
		}
		if former := p.info["master_replid2"]; strings.Trim(former, "0") != "" {
			at.FormerID = former
			at.FormerOffset = p.info.int("second_repl_offset") - 1 // INFO gives the first offset of the new id.
		}
		all[addr] = at
	}
	return all
}

// continues reports whether a server has provably kept all that was there at an earlier position.
// A Redis without replicas cannot prove that after a restart, since its offset does not count writes.
func (p position) continues(old position) bool {
	switch {
	case old.ID != "" && old.ID == p.ID:
		return p.Offset >= old.Offset
	case old.ID != "" && old.ID == p.FormerID:
		return p.FormerOffset >= old.Offset
	}
	// A primary also changes its id when it gets a first replica, and some time after it loses the last.
	stayedPrimary := !old.Replica && !p.Replica && (p.FormerID == "" || p.FormerID == old.FormerID)
	return stayedPrimary && p.Process == old.Process && p.Offset >= old.Offset
}

// sourceLost names a source that may lack data which the copy has.
type sourceLost string

func (s sourceLost) Error() string {
	return fmt.Sprintf("the source %s has restarted, failed over or been replaced, and may have lost data", printable(string(s)))
}

// continues returns a sourceLost unless each earlier primary is continued by a present one.
func (now positions) continues(before positions) error {
	present := slices.Collect(maps.Values(now))
	for _, addr := range slices.Sorted(maps.Keys(before)) {
		if !slices.ContainsFunc(present, func(p position) bool { return p.continues(before[addr]) }) {
			return sourceLost(addr)
		}
	}
	return nil
}
