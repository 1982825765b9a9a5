package main

import (
	_ "embed"
	"strings"

	"shardkv/internal/kv"
	_ "shardkv/internal/kv/commands" // tells writes from reads
)

//go:embed cases.txt
var caseFile string

// benchCase is a line of cases.txt, which explains it.
type benchCase struct {
	command string
	prepare []string
	linear  bool
}

func allCases() (cases []benchCase) {
	for line := range strings.Lines(caseFile) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		line, linear := strings.CutPrefix(line, "* ")
		parts := strings.Split(line, " | ")
		cases = append(cases, benchCase{parts[0], parts[1:], linear})
	}
	return cases
}

// baseline returns the plain read or write that the case is compared with on each store.
func (c benchCase) baseline() benchCase {
	var args [][]byte
	for _, word := range strings.Fields(variables(0, 0, 0).Replace(c.command)) {
		args = append(args, []byte(word))
	}
	cmd, err := kv.Parse(args) // refuses SCAN and its kin, which read
	if err == nil && cmd.IsWrite() {
		return benchCase{command: "SET baseline $b"}
	}
	return benchCase{command: "GET baseline"}
}
