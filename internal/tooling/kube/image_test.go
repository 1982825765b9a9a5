//go:build kube && linux

package kube

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"shardkv/internal/tooling/harness"
)

const releasedImage = "shardkv:released"

// building keeps parallel tests from writing one binary at once.
var building sync.Mutex

// staticBinary builds this checkout for an image without a C library.
func staticBinary(t *testing.T) string {
	t.Helper()
	if given := os.Getenv("SHARDKV_BIN"); given != "" {
		return given
	}
	// An unchanged binary is not linked again, so it is kept in the ignored folder bin.
	binary := absolute(t, filepath.Join(checkout, "bin", "shardkv-static"))
	buildStatic(t, checkout, binary)
	return binary
}

func buildStatic(t *testing.T, source, binary string) {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	onHost(t, "env", "CGO_ENABLED=0", "go", "build", "-C", source, "-buildvcs=false", "-o", binary, ".")
}

// buildImage builds a source tree's Dockerfile around a binary, and gives the image to every machine.
func (e *environment) buildImage(t *testing.T, source, binary, name string) {
	t.Helper()
	context, err := os.MkdirTemp(e.dir, "context-")
	must(t, err)
	onHost(t, "cp", "-r", filepath.Join(source, "deploy"), context)
	onHost(t, "install", "-D", binary, filepath.Join(context, "dist", "shardkv-linux-"+runtime.GOARCH))
	e.run(t, "machine-0", "env", "-C", context, "docker", "buildx", "build", "--load", "-f", "deploy/Dockerfile", "-t", name, ".")
	e.runScript(t, "load.sh", name)
}

// addRelease builds releasedImage, and returns the path of that release's manifest with the image's name filled in.
func (e *environment) addRelease(t *testing.T) (manifest string) {
	t.Helper()
	source, err := harness.ReleaseSource(harness.LastRelease)
	must(t, err)
	binary := filepath.Join(source, "shardkv-static")
	if _, err := os.Stat(binary); err != nil {
		buildStatic(t, source, binary)
	}
	e.buildImage(t, source, binary, releasedImage)
	text, err := os.ReadFile(filepath.Join(source, "deploy", "kubernetes.yaml"))
	must(t, err)
	return e.file(t, strings.ReplaceAll(string(text), "image: shardkv ", "image: "+releasedImage+" "))
}
