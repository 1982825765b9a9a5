package api

import "runtime/debug"

// release is what this source calls itself where the build knows no better.
const release = "0.8.0"

// buildCommit is set by deploy/dist.sh, since Go records no commit in a linked work tree.
var buildCommit string

// Version names this binary: the release and, where the build recorded it, the
// commit.
func Version() string {
	if buildCommit != "" {
		return release + "+" + buildCommit
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return release
	}
	var commit, dirty string
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision" && len(s.Value) >= 12:
			commit = "+" + s.Value[:12]
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = ".dirty"
		}
	}
	return release + commit + dirty
}
