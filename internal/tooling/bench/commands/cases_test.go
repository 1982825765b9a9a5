package main

import (
	"bytes"
	"testing"

	"shardkv/internal/kv"
)

func TestEveryDataCommandHasACase(t *testing.T) {
	covered := map[string]bool{}
	for _, c := range allCases() {
		cmd, err := kv.Parse(bytes.Fields([]byte(variables(1, 2, 3).Replace(c.command))))
		if err == nil {
			covered[cmd.Name()] = true
		}
	}
	for spec := range kv.Specs() {
		if !covered[spec.Name] {
			t.Errorf("cases.txt has no valid line for %s; add one", spec.Name)
		}
	}
}
