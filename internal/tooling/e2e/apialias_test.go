//go:build e2e

package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var apiChange = regexp.MustCompile(`^- \./([\w/]+)\.\S+: changed from (.+)$`)

// movedPackages renames the internal packages that released signatures name. api_test.go at the
// root of the repository shows that the old uses of their types compile.
var movedPackages = strings.NewReplacer(
	"shardkv/internal/acl.", "shardkv/node/access/acl.",
	"shardkv/internal/adminapi.", "shardkv/internal/adminapi.",
	"shardkv/internal/fairshare.", "shardkv/internal/base/fairshare.",
	"shardkv/internal/layout.", "shardkv/ctrler/planner/layout.",
	"shardkv/internal/pins.", "shardkv/internal/base/pins.",
	"shardkv/internal/reconcile.", "shardkv/internal/reconcile.",
)

// withoutAliases takes out of apidiff's output the changes that only move a type behind an
// alias, into its package's internal folder. apidiff does not look inside such a type, so the
// package must have an api_test.go that uses its released fields and methods.
// It also takes out those that only name one of the moved packages.
func withoutAliases(changes string) (rest string) {
	for line := range strings.Lines(changes) {
		if m := apiChange.FindStringSubmatch(strings.TrimSpace(line)); m != nil {
			before, after, _ := strings.Cut(m[2], " to ")
			if renamed := movedPackages.Replace(before); renamed != before && renamed == after {
				continue
			}
			moved := regexp.MustCompile(`shardkv/` + m[1] + `/internal/\w+\.`)
			from, to, _ := strings.Cut(moved.ReplaceAllString(m[2], ""), " to ")
			if _, err := os.Stat(filepath.Join("../../..", m[1], "api_test.go")); err == nil && from == to {
				continue
			}
		}
		rest += line
	}
	if strings.TrimSpace(rest) == "Incompatible changes:" {
		return ""
	}
	return rest
}

func TestOnlyAliasesAreExcused(t *testing.T) {
	for line, excused := range map[string]bool{
		"- ./node/peers.Table: changed from Table to shardkv/node/peers/topology.Table": true,
		"- ./node/peers.(*Peers).Table: changed from func() *Table to func() *Table":    true,
		"- ./node/peers.Table: changed from Table to shardkv/node/peers/topology.Node":  false,
		"- ./node/peers.(*Peers).Table: changed from func() *Table to func() Table":     false,
		"- ./node/peers.Table: removed":                                                 false,
		"- ./store.Meta: changed from Meta to shardkv/store/lsm.Meta":                   false, // no api_test.go

		"- ./store.X: changed from shardkv/internal/pins.Cost to shardkv/internal/base/pins.Cost":  true,
		"- ./store.X: changed from shardkv/internal/pins.Cost to *shardkv/internal/base/pins.Cost": false,
		"- ./store.X: changed from shardkv/internal/pins.Cost to shardkv/internal/base/pins.Price": false,
		"- ./store.X: changed from shardkv/internal/wire.Cost to shardkv/internal/base/wire.Cost":  false,
	} {
		if got := withoutAliases(line) == ""; got != excused {
			t.Errorf("%s: excused %v", line, got)
		}
	}
}
