package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// The commits of the releases.
const (
	FirstRelease   = "67220ef"  // 0.1.0, cluster version 1
	SecondRelease  = "7d237d4"  // 0.2.0, cluster version 2
	ThirdRelease   = "47cb7420" // 0.3.0, cluster version 3
	FourthRelease  = "806447c3" // 0.4.0, cluster version 4
	FifthRelease   = "ead624fe" // 0.5.0, cluster version 5
	SixthRelease   = "97fb0484" // 0.6.0, cluster version 6
	SeventhRelease = "274e220f" // 0.7.0, cluster version 7
)

var extracting sync.Mutex

// Released returns a folder with the source of a release, taken from git
// history, and its binary "shardkv". It is kept in the user's cache folder.
func Released(commit string) (string, error) {
	extracting.Lock()
	defer extracting.Unlock()
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "shardkv-"+commit)
	if _, err := os.Stat(filepath.Join(dir, "shardkv")); err == nil {
		return dir, nil
	}
	root, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		return "", fmt.Errorf("release %s is built from a git clone: %w", commit, err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	archive := filepath.Join(dir, "source.tar")
	for _, args := range [][]string{
		{"git", "-C", strings.TrimSpace(string(root)), "archive", "-o", archive, commit},
		{"tar", "-C", dir, "-xf", archive},
		{"go", "build", "-C", dir, "-buildvcs=false", "-o", "shardkv.new", "."},
	} {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			return "", fmt.Errorf("%s (a shallow clone needs git fetch --unshallow): %w\n%s", strings.Join(args, " "), err, out)
		}
	}
	return dir, os.Rename(filepath.Join(dir, "shardkv.new"), filepath.Join(dir, "shardkv"))
}
