//go:build dist || kubernetes

package dist

import (
	"encoding/json"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

type image struct {
	root, user string
	command    []string
}

// buildImage follows deploy/Dockerfile in an empty folder, without a container engine.
// The host stands in for an image that a file is copied from.
func buildImage(t *testing.T, context string) image {
	im := image{root: t.TempDir()}
	text := strings.ReplaceAll(run(t, context, "cat", "deploy/Dockerfile"), "${TARGETARCH}", runtime.GOARCH)
	for line := range strings.SplitSeq(text, "\n") {
		switch verb, rest, _ := strings.Cut(line, " "); verb {
		case "", "#", "ARG", "EXPOSE", "VOLUME":
		case "USER":
			im.user = rest
		case "COPY":
			args := strings.Fields(rest)
			from, to := args[len(args)-2], filepath.Join(im.root, args[len(args)-1])
			run(t, context, "mkdir", "-p", filepath.Dir(to))
			run(t, context, "cp", "-rT", from, to)
			if owner, ok := strings.CutPrefix(args[0], "--chown="); ok {
				run(t, context, "chown", "-R", owner, to)
			}
		case "ENTRYPOINT", "CMD":
			var args []string
			if err := json.Unmarshal([]byte(rest), &args); err != nil {
				t.Fatal(err)
			}
			im.command = append(im.command, args...)
		default:
			if line != "FROM scratch" {
				t.Fatalf("this test cannot follow %q", line)
			}
		}
	}
	return im
}
