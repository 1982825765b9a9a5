package config

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"shardkv/internal/base/textfile"
)

// fileSuffix turns the key of a secret into the key of a file that holds it.
const fileSuffix = "_file"

// secretKeys may come from a file, as may each user's passwords.
var secretKeys = []string{"client.password", "gossip.key", "gossip.accept_keys"}

// commentLike matches what other files would take for a comment.
var commentLike = regexp.MustCompile(`(^|\s)(#|//|;)`)

// SecretPaths returns the files from which passwords and gossip keys were read.
func (c Config) SecretPaths() []string { return c.secretPaths }

// ClearPaths returns the files that have a secret in clear text.
func (c Config) ClearPaths() []string { return c.clearPaths }

// SecretChanges compares contents, because Kubernetes updates a secret by swapping a link. A pipe
// can be read only once, and a file may be deleted after the start, so neither counts as a change.
func (c Config) SecretChanges() (fingerprint string) {
	for i, path := range c.secretPaths {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
			continue
		}
		if raw, err := read(path); err == nil && sumOf(raw) != c.secretSums[i] {
			fingerprint += string(sumOf(raw))
		}
	}
	return fingerprint
}

func sumOf(raw []byte) Secret {
	sum := sha256.Sum256(raw)
	return Secret(sum[:])
}

// secretFiles reads the files that hold secrets. Relative paths start at dir.
type secretFiles struct {
	dir        string
	paths      []string
	sums       []Secret
	clearPaths []string
	faults     []Fault
	warnings   []string
}

// hasClearSecret says whether the text of a file has a gossip key, or a password that is no hash.
func hasClearSecret(tree map[string]any) bool {
	for _, key := range secretKeys {
		section, name, _ := strings.Cut(key, ".")
		if table, _ := tree[section].(map[string]any); isClear(name, table[name]) {
			return true
		}
	}
	tables, _ := userTables(tree["users"])
	return slices.ContainsFunc(tables, func(table map[string]any) bool { return isClear("passwords", table["passwords"]) })
}

// isClear judges the value of a key, which may be a list. Only a user's passwords can be hashes.
func isClear(name string, value any) bool {
	if list, ok := value.([]any); ok {
		return slices.ContainsFunc(list, func(item any) bool { return isClear(name, item) })
	}
	text, _ := value.(string)
	return text != "" && (name != "passwords" || !strings.HasPrefix(text, HashPrefix))
}

// readAll replaces each KEY_file in tree by KEY.
func (f *secretFiles) readAll(tree map[string]any) {
	for _, key := range secretKeys {
		if why := f.read(tableOf(tree, key), last(key), key+fileSuffix, accepts(key, []any{})); why != "" {
			f.faults = append(f.faults, Fault{Key: key + fileSuffix, Text: why})
		}
	}
	tables, _ := userTables(tree["users"]) // walk reports a wrong type
	for i, table := range tables {
		name, _ := table["name"].(string)
		label := User{Name: name}.label(i) + ": passwords_file"
		if why := f.read(table, "passwords", label, true); why != "" {
			f.faults = append(f.faults, Fault{Key: "users", Text: label + ": " + why})
		}
	}
}

// read does not quote the path, which may be a secret under the wrong key.
func (f *secretFiles) read(table map[string]any, name, label string, isList bool) (why string) {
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
		path = filepath.Join(f.dir, path)
	}
	f.paths = append(f.paths, path)
	raw, err := read(path)
	f.sums = append(f.sums, sumOf(raw))
	text := string(textfile.Normalize(raw))
	lines := secretLines(text)
	switch {
	case err != nil:
		return "the file cannot be read: " + cmp.Or(errors.Unwrap(err), err).Error()
	case len(raw) > maxFile || strings.ContainsRune(text, 0):
		return fmt.Sprintf("want a file of UTF-8 text, up to %d KiB", maxFile>>10)
	case isList && CommentLine(text) > 0:
		return fmt.Sprintf("line %d is a comment, which would count as a secret: remove it", CommentLine(text))
	case name == "passwords" && len(lines) == 0:
		return "the file is empty: want a password on each line"
	case isList:
		table[name] = lines
	case len(lines) != 1: // an empty file must not turn protection off
		return fmt.Sprintf("the file has %d lines: want one, with the secret", len(lines))
	default:
		table[name] = lines[0]
	}
	if isClear(name, table[name]) {
		f.clearPaths = append(f.clearPaths, path)
	}
	if strings.HasPrefix(name, "password") {
		f.checkPasswords(label, text)
	}
	return ""
}

// CommentLine returns the number of the first line in a file of secrets whose first word is "#", or 0.
func CommentLine(text string) int {
	return 1 + slices.IndexFunc(strings.Split(text, "\n"), func(line string) bool {
		words := strings.Fields(line)
		return len(words) > 0 && words[0] == "#"
	})
}

// checkPasswords warns of lines that are hardly meant as they stand. They remain
// passwords, since a generated one may look the same.
func (f *secretFiles) checkPasswords(label, text string) {
	for i, line := range strings.Split(text, "\n") {
		switch trimmed := strings.TrimSpace(line); {
		case trimmed == "":
		case commentLike.MatchString(line):
			f.warnings = append(f.warnings, fmt.Sprintf("%s: line %d looks like a comment, but the whole line is a password that logs in: remove the comment.", label, i+1))
		case trimmed != line:
			f.warnings = append(f.warnings, fmt.Sprintf("%s: line %d begins or ends with a space, which is part of the password: remove it.", label, i+1))
		}
	}
}

// secretLines returns the lines that are not blank.
func secretLines(text string) (lines []any) {
	for line := range strings.SplitSeq(text, "\n") {
		if strings.TrimSpace(line) != "" {
			lines = append(lines, line)
		}
	}
	return lines
}
