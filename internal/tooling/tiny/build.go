package tiny

import (
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"shardkv/internal/tooling/tiny/probe"
)

// Build compiles the program into an existing directory and returns its path.
func Build(dir string) (string, error) {
	s, err := readSource()
	if err != nil {
		return "", err
	}
	if err := applyTables(s); err != nil {
		return "", err
	}
	overlay, err := s.writeOverlay(dir)
	if err != nil {
		return "", err
	}
	program := filepath.Join(dir, "shardkv-tiny")
	if out, err := exec.Command("go", "build", "-overlay", overlay, "-o", program, "shardkv").CombinedOutput(); err != nil {
		return "", fmt.Errorf("build with the changes of tiny/table.go: %w\n%s", err, out)
	}
	return program, nil
}

// applyTables reports all rows that no longer fit the source.
func applyTables(s *source) error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(thresholds)) {
		errs = append(errs, s.setConstant(name, thresholds[name]))
	}
	for _, e := range exceptions {
		errs = append(errs, s.replaceUses(e.function, e.constant, e.value))
	}
	for _, p := range paths {
		errs = append(errs, s.prepend(p.function, fmt.Sprintf("if %s { tinyprobe.Take(%q) }", p.condition, p.name)))
	}
	for function, statement := range hooks {
		errs = append(errs, s.prepend(function, statement))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("update tiny/table.go: %w", err)
	}
	return nil
}

// MissedPaths returns the paths that the logs of a cluster's nodes do not report.
func MissedPaths(logs string) (missed []string) {
	for _, p := range paths {
		if !strings.Contains(logs, probe.LogLine(p.name)) {
			missed = append(missed, p.name)
		}
	}
	return missed
}
