//go:build release

package main

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"shardkv/internal/version"
)

// A format may change until it is released, so .ci/run runs these tests only once a commit names the next release.

const howToPin = "see CONTRIBUTING.md#pin-the-formats"

func TestPinnedNumbers(t *testing.T) {
	text, err := os.ReadFile("testdata/numbers.golden")
	if err != nil {
		t.Fatal(err)
	}
	golden := strings.TrimSpace(string(text))
	if lines := strings.Count(golden, "\n") + 1; lines != releasedNumbers {
		t.Errorf("some numbers are not pinned: in numbers_test.go, set releasedNumbers to %d and releasedSum to %x", lines, sha256.Sum256([]byte(golden)))
	}
}

func TestPinnedClusterVersion(t *testing.T) {
	requirePass(t, "group/machine", fmt.Sprintf("TestVersion%dIsUnchanged", version.Latest))
	requirePass(t, "internal/cli", fmt.Sprintf("TestReleasedDirectoryOpens/0.%d.0", version.Latest))
	requirePass(t, "internal/cli", fmt.Sprintf("TestReleasedPointsRestore/0.%d.0", version.Latest))
	requirePass(t, "internal/cli", fmt.Sprintf("TestKilledClusterOpens/0.%d.0", version.Latest))
}

func TestPinnedBackupFormat(t *testing.T) {
	lines := constants(t, "archive", "internal/backup/archive", regexp.MustCompile(`\.newestFormat$`))
	var format int
	if _, err := fmt.Sscanf(strings.Join(lines, ""), "archive %d", &format); err != nil {
		t.Fatalf("package archive lacks the constant newestFormat: %v", err)
	}
	requirePass(t, "internal/backup", fmt.Sprintf("TestFormat%dIsUnchanged", format))
}

// requirePass runs a test of another package. Unlike go test, it fails if that is missing or skipped.
func requirePass(t *testing.T, dir, test string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-v", "-run", test, "./"+dir).CombinedOutput()
	if err != nil {
		t.Errorf("%s in %s: %v\n%s", test, dir, err, out)
	} else if !strings.Contains(string(out), "--- PASS: "+test+" ") {
		t.Errorf("a format is not pinned, since %s runs no %s: %s", dir, test, howToPin)
	}
}
