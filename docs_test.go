package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// manual returns the text of each page, the README among them, by path.
func manual(t *testing.T) map[string]string {
	t.Helper()
	paths, _ := filepath.Glob("docs/*.md")
	pages := map[string]string{}
	for _, path := range append(paths, "README.md", "CHANGELOG.md", "CONTRIBUTING.md", "internal/tooling/scenarios.md") {
		pages[path] = readText(t, path)
	}
	return pages
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// If this fails, package users edit a file that the service does not read.
func TestManualNamesInstalledPaths(t *testing.T) {
	installed := readText(t, "deploy/deb/nfpm.yaml") + readText(t, "deploy/shardkv.service") + readText(t, "deploy/deb/postinst") +
		readText(t, "deploy/deb/default-backup")
	hostPath := regexp.MustCompile(`/(etc|var/lib|usr/share)/[\w/]*shardkv[\w./-]*\w`)
	for page, text := range manual(t) {
		for _, path := range hostPath.FindAllString(text, -1) {
			if !strings.Contains(installed, path) {
				t.Errorf("%s names %s, which the package does not have", page, path)
			}
		}
	}
}

func TestManualLinks(t *testing.T) {
	link, heading := regexp.MustCompile(`\]\(([\w./-]*)(?:#([\w-]+))?\)`), regexp.MustCompile(`(?m)^#+ (.*)$`)
	punctuation := regexp.MustCompile(`[^\w -]`)
	for page, text := range manual(t) {
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			target := page
			if m[1] != "" {
				target = filepath.Join(filepath.Dir(page), m[1])
			}
			isAnchor := func(h []string) bool {
				return strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-") == m[2]
			}
			if _, err := os.Stat(target); err != nil || m[2] != "" && !slices.ContainsFunc(heading.FindAllStringSubmatch(readText(t, target), -1), isAnchor) {
				t.Errorf("%s links to %s#%s, which does not exist", page, target, m[2])
			}
		}
	}
}

// If this fails, a newcomer opens a file and does not find the function.
func TestManualNamesFunctions(t *testing.T) {
	link := regexp.MustCompile("\\[`(\\w+)\\.(\\w+)`\\]\\(([\\w./]+\\.go)\\)")
	for page, text := range manual(t) {
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			declaration := regexp.MustCompile(`(?m)^func (\(\w+ \*?` + m[1] + `\) )?` + m[2] + `\(`)
			if !declaration.MatchString(readText(t, filepath.Join(filepath.Dir(page), m[3]))) {
				t.Errorf("%s names %s.%s, which is not in %s", page, m[1], m[2], m[3])
			}
		}
	}
}

// If this fails, a newcomer looks for a folder that is gone, or finds no word about one.
func TestArchitectureListsTheFolders(t *testing.T) {
	var listed []string
	row := regexp.MustCompile(`(?m)^\|[^|]*\|([^|]*)\|[^|]*\|$`)
	folder := regexp.MustCompile("`([\\w/]+)`")
	_, section, _ := strings.Cut(readText(t, "docs/architecture.md"), "## Find the code")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, cells := range row.FindAllStringSubmatch(section, -1) {
		for _, m := range folder.FindAllStringSubmatch(cells[1], -1) {
			listed = append(listed, m[1])
			if _, err := os.Stat(m[1]); err != nil {
				t.Errorf("docs/architecture.md lists %s, which does not exist", m[1])
			}
		}
	}
	for _, parent := range []string{"internal", "node"} {
		entries, err := os.ReadDir(parent)
		if err != nil {
			t.Fatal(err)
		}
		for _, entry := range entries {
			path := parent + "/" + entry.Name()
			inside := func(folder string) bool { return strings.HasPrefix(folder+"/", path+"/") }
			if entry.IsDir() && entry.Name() != "testdata" && !slices.ContainsFunc(listed, inside) {
				t.Errorf("add %s to the table of folders in docs/architecture.md", path)
			}
		}
	}
}
