// Package hostinfo is what a node's report says of its host, mostly for automatic placement. Gossip has no
// room for it: released nodes refuse metadata that is longer than they expect.
package hostinfo

import (
	"math"

	"shardkv/internal/wire"
)

// Host is what the others have to know of a node.
type Host struct {
	Auto        bool // roles.auto
	Zone        string
	Weight      float64
	MaxReplicas int   // of groups; 0 unless Auto
	Seed        bool  // its own gossip.join names it
	Free        int64 // bytes of its disk, rounded down so that the report seldom changes
	Short       bool  // its disk should take no more data

	MinGroups int    // cluster.min_groups
	MinFree   int64  // bytes below which its disk is short
	MaxGroups int    // cluster.max_groups
	Sentinel  string // advertise.sentinel
	Machine   string // since cluster version 9
	Confirmed bool   // its cluster has a standby, and may serve; since cluster version 9
}

// Append appends the encoding that Read reads.
func (h Host) Append(b []byte) []byte {
	b = wire.AppendString(wire.AppendBool(b, h.Auto), h.Zone)
	b = wire.AppendUvarints(b, math.Float64bits(h.Weight), uint64(h.MaxReplicas), uint64(h.Free))
	return wire.AppendBool(wire.AppendBool(b, h.Seed), h.Short)
}

// Read reads what Host.Append wrote.
func Read(r *wire.Reader) Host {
	h := Host{
		Auto: r.Bool(), Zone: r.String(), Weight: math.Float64frombits(r.Uvarint()), MaxReplicas: r.Int(math.MaxInt32),
		Free: int64(r.Uvarint()), Seed: r.Bool(), Short: r.Bool(),
	}
	if !(h.Weight > 0 && h.Weight <= math.MaxInt32) {
		r.Fail("weight %v", h.Weight)
	}
	return h
}

// AppendV4 appends the fields of version 4 if they are set.
func (h Host) AppendV4(b []byte) []byte {
	if h.MinGroups == 0 {
		return b
	}
	return wire.AppendUvarints(b, uint64(h.MinGroups), uint64(h.MinFree))
}

// ReadV4 reads what AppendV4 wrote.
func (h *Host) ReadV4(r *wire.Reader) {
	h.MinGroups = r.Int(math.MaxInt32)
	h.MinFree = int64(r.Uvarint())
	if h.MinGroups == 0 {
		r.Fail("min_groups 0")
	}
}

// AppendV5 appends the fields from version 5 on, up to the last that is set. They follow those of version 4, and end a report.
func (h Host) AppendV5(b []byte) []byte {
	hasV9 := h.Machine != "" || h.Confirmed
	if h.MaxGroups != 0 || h.Sentinel != "" || hasV9 {
		b = wire.AppendUvarints(b, uint64(h.MaxGroups))
	}
	if h.Sentinel != "" || hasV9 {
		b = wire.AppendString(b, h.Sentinel)
	}
	if hasV9 {
		b = wire.AppendString(b, h.Machine)
	}
	if h.Confirmed {
		b = wire.AppendBool(b, true)
	}
	return b
}

// ReadV5 reads what AppendV5 wrote.
func (h *Host) ReadV5(r *wire.Reader) {
	h.MaxGroups = r.Int(math.MaxInt32)
	lastIsSet := h.MaxGroups != 0
	if r.Len() > 0 {
		h.Sentinel = r.String()
		lastIsSet = h.Sentinel != ""
	}
	if r.Len() > 0 {
		h.Machine = r.String()
		lastIsSet = h.Machine != ""
	}
	if r.Len() > 0 {
		h.Confirmed = r.Bool()
		lastIsSet = h.Confirmed
	}
	if !lastIsSet {
		r.Fail("the last field of a host is empty")
	}
}
