//go:build dist

package dist

import (
	"os/exec"
	"testing"
)

// TestCompose has the real tool read compose.yaml, and runs the settings that it yields.
func TestCompose(t *testing.T) {
	tool, err := exec.LookPath("docker-compose")
	if err != nil {
		t.Skipf("%v: see docs/containers.md", err)
	}
	containerTrial(t, "compose.sh", tool, buildContext(t))
}
