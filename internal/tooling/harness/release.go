package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// LastRelease is the commit of release 0.8.0, the only one that a node serves beside.
const LastRelease = "31275a54"

// releasing lets parallel tests share one extraction and one build.
var releasing sync.Mutex

// Released returns the program of a commit. It is built once, and kept beside its source.
func Released(commit string) (string, error) {
	dir, err := ReleaseSource(commit)
	if err != nil {
		return "", err
	}
	releasing.Lock()
	defer releasing.Unlock()
	bin := filepath.Join(dir, "shardkv")
	if _, err := os.Stat(bin); err == nil {
		return bin, nil
	}
	// Another package's tests may be building it too.
	built := fmt.Sprint(bin, ".", os.Getpid())
	if err := runTool("go", "build", "-C", dir, "-buildvcs=false", "-o", built, "."); err != nil {
		return "", err
	}
	return bin, os.Rename(built, bin)
}

// ReleaseSource returns a folder with the source of a commit, taken from the git history.
// It is kept in the user's cache folder.
func ReleaseSource(commit string) (string, error) {
	releasing.Lock()
	defer releasing.Unlock()
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "shardkv-"+commit)
	// The archive gets this name once it is extracted whole.
	extracted := filepath.Join(dir, "source.tar")
	if _, err := os.Stat(extracted); err == nil {
		return dir, nil
	}
	root, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		return "", fmt.Errorf("release %s is built from a git clone: %w", commit, err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	archive := fmt.Sprint(extracted, ".", os.Getpid())
	if err := runTool("git", "-C", strings.TrimSpace(string(root)), "archive", "--format=tar", "-o", archive, commit); err != nil {
		return "", fmt.Errorf("a shallow clone needs git fetch --unshallow: %w", err)
	}
	if err := runTool("tar", "-C", dir, "-xf", archive); err != nil {
		return "", err
	}
	return dir, os.Rename(archive, extracted)
}

func runTool(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, out)
	}
	return nil
}
