package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// FirstRelease is the commit of the release with cluster version 1.
const FirstRelease = "67220ef"

// Released returns a folder with the source of FirstRelease, taken from git
// history, and its binary "shardkv". It is kept in the user's cache folder.
var Released = sync.OnceValues(func() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "shardkv-"+FirstRelease)
	if _, err := os.Stat(filepath.Join(dir, "shardkv")); err == nil {
		return dir, nil
	}
	root, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		return "", fmt.Errorf("release %s is built from a git clone: %w", FirstRelease, err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	archive := filepath.Join(dir, "source.tar")
	for _, args := range [][]string{
		{"git", "-C", strings.TrimSpace(string(root)), "archive", "-o", archive, FirstRelease},
		{"tar", "-C", dir, "-xf", archive},
		{"go", "build", "-C", dir, "-buildvcs=false", "-o", "shardkv.new", "."},
	} {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			return "", fmt.Errorf("%s (a shallow clone needs git fetch --unshallow): %w\n%s", strings.Join(args, " "), err, out)
		}
	}
	return dir, os.Rename(filepath.Join(dir, "shardkv.new"), filepath.Join(dir, "shardkv"))
})
