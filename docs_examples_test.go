package main

import (
	"bytes"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/BurntSushi/toml"

	"shardkv/internal/cli"
	pages "shardkv/internal/tooling/manual"
	"shardkv/node/config"
)

func examples(t *testing.T) []pages.Example {
	t.Helper()
	all, err := pages.Examples("docs")
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestManualExamplesAreRunOrMarked(t *testing.T) {
	tests := toolingTests(t)
	for _, e := range examples(t) {
		if !e.Marked() && !e.IsCommands() && e.Language != "toml" {
			t.Errorf("no test runs the block at %v: label it sh, console, redis or toml, or put <!-- not run: REASON --> above it", e)
		}
		if e.RunBy == "" {
			continue
		}
		if source, exists := tests[e.RunBy]; !exists || !strings.Contains(source, e.Heading) {
			t.Errorf("%v is marked as run by %s, but no package with that test names the section %q", e, e.RunBy, e.Heading)
		}
	}
}

// toolingTests returns for each test below internal/tooling the source of its package's tests.
func toolingTests(t *testing.T) map[string]string {
	sources := map[string]string{}
	err := filepath.WalkDir("internal/tooling", func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, "_test.go") {
			sources[filepath.Dir(path)] += readText(t, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	tests := map[string]string{}
	declaration := regexp.MustCompile(`(?m)^func (Test\w+)`)
	for _, source := range sources {
		for _, m := range declaration.FindAllStringSubmatch(source, -1) {
			tests[m[1]] += source
		}
	}
	return tests
}

// If this fails, a reader who adds a setting to the file from init has a node that does not start.
// The settings in one line of prose, such as `client.timeout = "1s"`, are added together.
func TestManualSettings(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "config")
	var out bytes.Buffer
	if cli.Main([]string{"shardkv", "init", "--out", dir, "10.0.0.1", "10.0.0.2", "10.0.0.3"}, nil, &out, &out) != 0 {
		t.Fatal(out.String())
	}
	file := filepath.Join(dir, "shardkv.toml")
	for _, e := range examples(t) {
		if e.Language != "toml" || e.Marked() {
			continue
		}
		text := strings.ReplaceAll(e.Text, "sha256:HEX", "sha256:"+strings.Repeat("ab", 32))
		if err := checkWith(file, e.Replaces, text); err != nil {
			t.Errorf("%v: %v", e, err)
		}
	}
	setting := regexp.MustCompile("`([a-z]+\\.[a-z_]+ = [^`]+)`")
	for page, text := range manual(t) {
		if page == "CHANGELOG.md" {
			continue
		}
		for line := range strings.Lines(text) {
			var settings []string
			for _, m := range setting.FindAllStringSubmatch(line, -1) {
				settings = append(settings, m[1])
			}
			if len(settings) == 0 {
				continue
			}
			if err := checkWith(file, nil, strings.Join(settings, "\n")); err != nil {
				t.Errorf("%s, %q: %v", page, settings, err)
			}
		}
	}
}

// checkWith validates a configuration file as it would be with some keys deleted and others added.
func checkWith(file string, deleted []string, added string) error {
	original, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var tree, more map[string]any
	if err := toml.Unmarshal(original, &tree); err != nil {
		return err
	}
	if err := toml.Unmarshal([]byte(added), &more); err != nil {
		return err
	}
	for _, name := range deleted {
		table, key, _ := strings.Cut(name, ".")
		keys, _ := tree[table].(map[string]any)
		delete(keys, key)
	}
	merge(tree, more)
	text, err := toml.Marshal(tree)
	if err != nil {
		return err
	}
	_, err = config.Parse(file, text, config.Host{Name: "host-a", Private: []netip.Addr{netip.MustParseAddr("10.0.0.1")}})
	return err
}

// merge adds keys to their tables, and appends tables such as [[users]] to their arrays.
func merge(tree, more map[string]any) {
	for key, value := range more {
		switch old := tree[key].(type) {
		case map[string]any:
			if table, ok := value.(map[string]any); ok {
				merge(old, table)
				continue
			}
		case []map[string]any:
			if tables, ok := value.([]map[string]any); ok {
				value = append(old, tables...)
			}
		}
		tree[key] = value
	}
}

// This covers the commands in prose, and in the blocks that no test runs. It only asks for help.
func TestManualNamesCommandsAndFlags(t *testing.T) {
	call := regexp.MustCompile("(?m)(?:`|^ *)(?:sudo )?shardkv ([a-z][^`#&\n]*)")
	fenced := regexp.MustCompile("(?s)```.*?```|`shardkv [^`\n]*`|`sudo shardkv [^`\n]*`")
	for page, text := range manual(t) {
		for _, code := range fenced.FindAllString(text, -1) {
			for _, m := range call.FindAllStringSubmatch(code, -1) {
				if word := firstUnknown(strings.Fields(m[1])); word != "" {
					t.Errorf("%s has `shardkv %s`, but --help does not list %s", page, m[1], word)
				}
			}
		}
	}
}

// firstUnknown returns the first subcommand or flag of a command line that the help does not list.
func firstUnknown(words []string) string {
	path := []string{"shardkv"}
	rootHelp := helpOf(path)
	help := rootHelp
	for len(words) > 0 && strings.Contains(help, "\nCOMMANDS:") {
		if !strings.Contains(help, "\n   "+words[0]+" ") {
			return words[0]
		}
		path = append(path, words[0])
		words = words[1:]
		help = helpOf(path)
	}
	for _, word := range words {
		if strings.HasPrefix(word, "--") && !regexp.MustCompile(regexp.QuoteMeta(word)+`[ ,]`).MatchString(help+rootHelp) {
			return word
		}
	}
	return ""
}

func helpOf(command []string) string {
	var out bytes.Buffer
	cli.Main(append(slices.Clone(command), "--help"), nil, &out, &out)
	return out.String()
}
