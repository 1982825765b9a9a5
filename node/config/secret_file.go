package config

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
)

// fileSuffix turns the key of a secret into the key of a file that holds it.
const fileSuffix = "_file"

// secretKeys may come from a file, as may each user's passwords.
var secretKeys = []string{"client.password", "gossip.key", "gossip.accept_keys"}

// readSecrets replaces each KEY_file in tree by KEY. Relative paths start at dir.
func readSecrets(tree map[string]any, dir string) (faults []Fault) {
	for _, key := range secretKeys {
		if why := readSecret(tableOf(tree, key), last(key), dir, accepts(key, []any{})); why != "" {
			faults = append(faults, Fault{Key: key + fileSuffix, Text: why})
		}
	}
	tables, _ := userTables(tree["users"]) // walk reports a wrong type
	for i, table := range tables {
		if why := readSecret(table, "passwords", dir, true); why != "" {
			name, _ := table["name"].(string)
			faults = append(faults, Fault{Key: "users", Text: User{Name: name}.label(i) + ": passwords_file: " + why})
		}
	}
	return faults
}

// readSecret does not quote the path, which may be a secret under the wrong key.
func readSecret(table map[string]any, name, dir string, isList bool) (why string) {
	value, ok := table[name+fileSuffix]
	if !ok {
		return ""
	}
	delete(table, name+fileSuffix)
	path, ok := value.(string)
	if !ok {
		return want("a path in quotes", value)
	}
	if list, ok := table[name].([]any); len(list) > 0 || !ok && table[name] != nil && table[name] != "" {
		return name + " is set too: keep one of the two"
	}
	if !filepath.IsAbs(path) {
		path = filepath.Join(dir, path)
	}
	text, err := read(path)
	lines := secretLines(string(text))
	switch {
	case err != nil:
		return "the file cannot be read: " + cmp.Or(errors.Unwrap(err), err).Error()
	case len(text) > maxFile || strings.ContainsRune(string(text), 0):
		return fmt.Sprintf("want a file of UTF-8 text, up to %d KiB", maxFile>>10)
	case isList:
		table[name] = lines
	case len(lines) != 1: // an empty file must not turn protection off
		return fmt.Sprintf("the file has %d lines: want one, with the secret", len(lines))
	default:
		table[name] = lines[0]
	}
	return ""
}

// secretLines drops what editors add: a byte order mark, line ends and blank lines.
func secretLines(text string) (lines []any) {
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		if strings.TrimSpace(line) != "" {
			lines = append(lines, strings.TrimRight(line, "\r\n"))
		}
	}
	return lines
}
