// Package manual finds the examples in the pages of the manual, so that tests can run them.
//
// TestManual in internal/tooling/apps runs the blocks of commands, and TestManualSettings in the
// root package checks the blocks of TOML. Any other block needs a comment on the line above it:
//
//	<!-- run by TestName -->
//	<!-- not run: REASON -->
//
// "not run in this section" and "not run on this page" also cover the blocks that follow.
// <!-- replaces tls.hosts --> names the keys that the reader deletes before adding a block of TOML.
package manual

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// Example is a fenced block of a page.
type Example struct {
	Page     string // the file's name
	Heading  string
	Line     int
	Language string
	Text     string

	RunBy    string   // another test that runs it
	NotRun   string   // why no test runs it
	Replaces []string // keys of the configuration
}

func (e Example) String() string { return fmt.Sprintf("%s:%d", e.Page, e.Line) }

// Marked says whether the page exempts the block from TestManual and TestManualSettings.
func (e Example) Marked() bool { return e.RunBy != "" || e.NotRun != "" }

// IsCommands says whether the block has commands for a shell or for redis-cli.
func (e Example) IsCommands() bool {
	return e.Language == "sh" || e.Language == "console" || e.Language == "redis"
}

// Examples returns the blocks of all pages in a folder, in their order.
func Examples(dir string) ([]Example, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.md"))
	if err != nil || len(paths) == 0 {
		return nil, fmt.Errorf("%s has no pages", dir)
	}
	var all []Example
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		all = append(all, parse(filepath.Base(path), string(text))...)
	}
	return all, nil
}

// Section returns the texts of the blocks below a heading, and fails unless there are so many.
// That way a test that runs them one by one notices a new block.
func Section(path, title string, blocks int) ([]string, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var texts []string
	for _, e := range parse(filepath.Base(path), string(text)) {
		if e.Heading == title {
			texts = append(texts, e.Text)
		}
	}
	if len(texts) != blocks {
		return nil, fmt.Errorf("%s has %d blocks in %q, but its test runs %d", path, len(texts), title, blocks)
	}
	return texts, nil
}

var (
	fence   = regexp.MustCompile("^( *)```(\\w*)")
	heading = regexp.MustCompile(`^#+ (.*)`)
	mark    = regexp.MustCompile(`^ *<!-- (run by|replaces|not run:|not run in this section:|not run on this page:) (.+) -->`)
)

func parse(page, text string) (examples []Example) {
	var title, pageReason, sectionReason string
	var next Example
	lines := strings.Split(text, "\n")
	for i := 0; i < len(lines); i++ {
		if m := heading.FindStringSubmatch(lines[i]); m != nil {
			title = m[1]
			sectionReason = pageReason
		}
		if m := mark.FindStringSubmatch(lines[i]); m != nil {
			switch m[1] {
			case "run by":
				next.RunBy = m[2]
			case "replaces":
				next.Replaces = strings.Fields(m[2])
			case "not run:":
				next.NotRun = m[2]
			case "not run in this section:":
				sectionReason = m[2]
			case "not run on this page:":
				pageReason = m[2]
				sectionReason = m[2]
			}
			continue
		}
		if m := fence.FindStringSubmatch(lines[i]); m != nil {
			next.Page = page
			next.Heading = title
			next.Line = i + 1
			next.Language = m[2]
			if next.NotRun == "" {
				next.NotRun = sectionReason
			}
			for i++; i < len(lines) && !fence.MatchString(lines[i]); i++ {
				next.Text += strings.TrimPrefix(lines[i], m[1]) + "\n"
			}
			examples = append(examples, next)
		}
		next = Example{}
	}
	return examples
}
