package sim

import "testing"

func TestPatchStandby(t *testing.T) {
	const (
		state, shards = "internal/standby/state.go", "internal/standby/shards.go"
		machine       = "group/machine/standby.go"
		archive       = "internal/backup/archive/"
	)
	killPatchesIn(t, "shardkv/internal/backup/archive", "TestStandbySeeds", []patch{
		{"superseded patches are applied", archive + "standby_apply.go", "a.patched[rec.Name()] = m.numberOf(file) + 1", "", "EXPORT|REFUSED"},
		{"replaced databases stay", archive + "standby_apply.go", "empty[id] = empty[id].Union(databases)", "_, _ = id, databases", "EXPORT"},
		{"a request in doubt is repeated in its term", archive + "standby_apply.go", " || a.change(ctx, a.Shards.Advance(a.run, done), nil) != nil {", " || done < 0 {", "EXPORT|REFUSED"},
		{"a promotion leaves points out", archive + "standby_promote.go", "current, err := false, error(nil)", "current, err := true, error(nil)", "EXPORT|LOST|OPEN|STUCK"},
		{"a promotion leaves the settings out", archive + "standby_promote.go", "Exact: true", "Exact: false", "SETTINGS"},
		{"the standby keeps its problem to itself", archive + "standby_report.go", "problem = err.Error()", "", "SILENT"},
		{"any point is final", shards, "o.Cluster != cluster && !o.Final", "false", "TWO"},
		{"a former owner stays open", shards, "opened <= o.Since", "opened < 0", "DEPOSED|STALLED"},
		{"the catalog names the owner", archive + "terms.go", "c.adopt(t)", "defer func(named string) { c.Cluster = named }(c.Cluster); c.adopt(t)", "STALLED|STUCK"},
		{"clocks decide who is deposed", archive + "site.go", "if !h.Deposes(s.id(), opened) {", "if opened < 0 || h.Former[s.id()] != 0 && h.Former[s.id()] < own.Time {", "DEPOSED|STALLED"},
		{"a site that was down opens by itself", "group/machine/unconfirm.go", "m.setRole(s, m.role(s).Unconfirm())", "", "RETURNED"},
		{"a site that was down is never confirmed", shards, "return o.Cluster == cluster && !slices", "return false && !slices", "STUCK"},
		{"a ticket never expires", "internal/backup/standby.go", "t.Uptime + TicketLife - now.Uptime", "TicketLife", "CONFIRMED"},
		{"a shard that is ahead keeps its point", shards, "s.Point = from", "if run.Reload { s.Point = from }", "EXPORT|REFUSED|STUCK"},
		{"a promotion trusts the catalog", archive + "standby_promote.go", "listHead(ctx, p.Storage)", "readHead(ctx, p.Storage)", "STUCK"},
		{"late records are applied", state, "s.follows() && s.Term == term", "s.follows()", "EXPORT|REFUSED"},
		{"a recovery keeps the term", state, "s.Term = (s.Term + recoveryTerms) | 1", "", "EXPORT|REFUSED"},
		{"a late change of the role is made", machine, "m.role(s).Term != change.Term", "false", "EXPORT|REFUSED|TWO|OPEN|LOST|STUCK"},
		{"a standby expires collections", machine, "return due && m.closed(s)", "return false && due && m.closed(s)", "EXPORT"},
		{"a wide batch passes a closed shard", "group/machine/wide.go", " || st.m.closed(s)", "", "LOST|EXPORT"},
	})
}
