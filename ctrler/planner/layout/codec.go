package layout

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

const (
	layoutVersion      = 1
	layoutWithSets     = 2 // since cluster version 6
	layoutWithMachines = 3 // since cluster version 9; it may have no sets
)

// Append appends the encoding that Read reads; equal layouts have equal encodings.
func (l Layout) Append(b []byte) []byte {
	format := l.format()
	b = append(b, format)
	if format >= layoutWithSets {
		b = appendSets(b, l.Together)
	}
	b = wire.AppendUvarints(b, l.Num, uint64(len(l.Groups)))
	for _, gid := range slices.Sorted(maps.Keys(l.Groups)) {
		b = wire.AppendStrings(binary.AppendUvarint(b, uint64(gid)), l.Groups[gid])
	}
	b = binary.AppendUvarint(b, uint64(len(l.Hosts)))
	for _, name := range slices.Sorted(maps.Keys(l.Hosts)) {
		b = l.Hosts[name].append(wire.AppendString(b, name))
		if format >= layoutWithMachines {
			b = wire.AppendString(b, l.Hosts[name].Machine)
		}
	}
	b = wire.AppendStrings(wire.AppendStrings(b, l.Draining), l.Lost)
	b = shard.AppendGIDs(shard.AppendGIDs(b, l.Leaving), l.Retired)
	return wire.AppendBool(wire.AppendBool(wire.AppendBool(b, l.Paused), l.Filling), l.ByTraffic)
}

// format returns the oldest format that can hold the layout.
func (l Layout) format() byte {
	switch {
	case l.HasMachines():
		return layoutWithMachines
	case len(l.Together) > 0:
		return layoutWithSets
	}
	return layoutVersion
}

// Read reads what Layout.Append wrote.
func Read(r *wire.Reader) Layout {
	var sets [][]shard.ID
	format := r.VersionUpTo(layoutWithMachines, "layout")
	if format >= layoutWithSets {
		sets = readSets(r)
	}
	l := Layout{Num: r.Uvarint(), Groups: map[shard.GID][]string{}, Hosts: map[string]Host{}, Together: sets}
	for range r.Count(2) {
		gid := shard.ReadGID(r)
		l.Groups[gid] = r.Strings()
	}
	for range r.Count(8) {
		name := r.String()
		h := readHost(r)
		if format >= layoutWithMachines {
			h.Machine = r.String()
		}
		l.Hosts[name] = h
	}
	l.Draining, l.Lost, l.Leaving, l.Retired = r.Strings(), r.Strings(), shard.ReadGIDs(r), shard.ReadGIDs(r)
	l.Paused, l.Filling, l.ByTraffic = r.Bool(), r.Bool(), r.Bool()
	if format != l.format() {
		r.Fail("a layout of format %d lacks what that format adds", format)
	}
	return l
}

func appendSets(b []byte, sets [][]shard.ID) []byte {
	b = binary.AppendUvarint(b, uint64(len(sets)))
	for _, set := range sets {
		b = binary.AppendUvarint(b, uint64(len(set)))
		for _, id := range set {
			b = binary.AppendUvarint(b, uint64(id))
		}
	}
	return b
}

func readSets(r *wire.Reader) [][]shard.ID {
	var sets [][]shard.ID
	for range r.Count(1) {
		var set []shard.ID
		for range r.Count(1) {
			set = append(set, shard.ReadID(r))
		}
		sets = append(sets, set)
	}
	return sets
}

func (h Host) append(b []byte) []byte {
	b = wire.AppendString(wire.AppendString(b, h.ID), h.Zone)
	b = wire.AppendUvarints(b, math.Float64bits(h.Weight), uint64(h.MaxReplicas))
	return shard.AppendGIDs(wire.AppendBool(wire.AppendBool(b, h.Auto), h.Seed), h.Roles)
}

func readHost(r *wire.Reader) Host {
	return Host{
		ID: r.String(), Zone: r.String(), Weight: math.Float64frombits(r.Uvarint()), MaxReplicas: r.Int(math.MaxInt32),
		Auto: r.Bool(), Seed: r.Bool(), Roles: shard.ReadGIDs(r),
	}
}

// A Decision starts like every command of the ctrler's log.
const (
	commandVersion      = 1
	TagDecision    byte = 24
)

// Kind names the command for errors.
func (Decision) Kind() string { return "layout" }

// Append appends the entry of the ctrler's log.
func (d Decision) Append(b []byte) []byte {
	b = wire.AppendUvarints(d.Layout.Append(append(b, commandVersion, TagDecision)), d.Config, uint64(len(d.Moves)))
	for _, m := range d.Moves {
		b = wire.AppendUvarints(b, uint64(m.Shard), uint64(m.To))
	}
	return wire.AppendBool(wire.AppendStrings(shard.AppendGIDs(b, d.Leave), d.Remove), d.Adopt)
}

// ReadDecision reads what follows TagDecision.
func ReadDecision(r *wire.Reader) Decision {
	d := Decision{Layout: Read(r), Config: r.Uvarint()}
	for range r.Count(2) {
		d.Moves = append(d.Moves, Move{shard.ReadID(r), shard.ReadGID(r)})
	}
	d.Leave, d.Remove, d.Adopt = shard.ReadGIDs(r), r.Strings(), r.Bool()
	return d
}
