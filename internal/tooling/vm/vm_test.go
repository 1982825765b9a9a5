//go:build vm && linux

package vm

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

const (
	configFile = "/etc/shardkv/shardkv.toml"
	healthy    = "shardkv status --check"
	mainPID    = "systemctl show -p MainPID shardkv"
)

func TestPackage(t *testing.T) {
	image := debianImage(t)
	dist := t.TempDir()
	makeDist(t, checkout, dist)

	t.Run("fresh", func(t *testing.T) {
		t.Parallel()
		m := startMachine(t, image, "1G")
		install(m, dist)
		reload(m)
		crashAndStop(m)
		moveData(m)
		saveRestorePoints(m)
		purge(m)
	})
	t.Run("init", func(t *testing.T) {
		t.Parallel()
		m := startMachine(t, image, "2G")
		installFromInit(m, dist)
		startOnlyIfSound(m)
		overload(m)
	})
	t.Run("upgraded", func(t *testing.T) {
		t.Parallel()
		old := releasedDist(t, harness.LastRelease)
		m := startMachine(t, image, "1G")
		load := newWorkload(t, m.clientAddr)
		installUnprotected(m, old)
		upgrade(m, load, dist)
		cutPower(m, load)
		load.checkAll()
		m.run("shardkv verify --timeout 2m | sed -n 1p")
	})
}

// example returns the first code block in a language after a heading of the manual.
func example(t *testing.T, page, heading, language string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(checkout, page))
	must(t, err)
	_, section, _ := strings.Cut(string(text), "# "+heading+"\n")
	_, rest, _ := strings.Cut(section, "```"+language+"\n")
	block, _, found := strings.Cut(rest, "```")
	if !found {
		t.Fatalf("%s has no %s block under %q", page, language, heading)
	}
	return block
}
