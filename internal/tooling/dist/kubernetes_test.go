//go:build kubernetes

package dist

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestKubernetes runs the manifest under the real controllers, through updates and evictions.
func TestKubernetes(t *testing.T) {
	tool, err := exec.LookPath("kube-apiserver")
	if err != nil {
		t.Fatalf("%v: see docs/containers.md", err)
	}
	root := buildContext(t)
	released := run(t, checkout, "git", "show", "47cb7420:deploy/kubernetes.yaml")
	if err := os.WriteFile(filepath.Join(root, "deploy", "released.yaml"), []byte(released), 0o644); err != nil {
		t.Fatal(err)
	}
	containerTrial(t, "kubernetes.sh", tool, root)
}
