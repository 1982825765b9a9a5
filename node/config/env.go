package config

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/BurntSushi/toml"
)

const envPrefix = "SHARDKV_"

// environment returns the process's variables that start with envPrefix.
func environment() map[string]string {
	env := map[string]string{}
	for _, pair := range os.Environ() {
		if name, value, _ := strings.Cut(pair, "="); strings.HasPrefix(name, envPrefix) {
			env[name] = value
		}
	}
	return env
}

func envName(key string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(key, ".", "_"))
}

// allKeys returns the keys in order, with those that name a secret's file.
func allKeys() []string {
	all := slices.Sorted(maps.Keys(keys))
	for _, key := range secretKeys {
		all = append(all, key+fileSuffix)
	}
	return all
}

// applyEnv overrides the file's values. An empty variable counts as unset, so
// that a template with a missing value does not remove a password.
func applyEnv(tree map[string]any, env map[string]string) (faults []Fault) {
	for _, key := range secretKeys {
		if env[envName(key)] != "" || env[envName(key+fileSuffix)] != "" {
			delete(tableOf(tree, key), last(key))
			delete(tableOf(tree, key), last(key)+fileSuffix)
		}
	}
	for _, key := range allKeys() {
		text := env[envName(key)]
		if text == "" {
			continue
		}
		if value, why := envValue(key, text); why != "" {
			faults = append(faults, Fault{Key: key, Text: why})
		} else {
			tableOf(tree, key)[last(key)] = value
		}
	}
	return faults
}

// envOverrides returns the names of the variables that set a key.
func envOverrides(env map[string]string) (names []string) {
	for _, key := range allKeys() {
		if env[envName(key)] != "" {
			names = append(names, envName(key))
		}
	}
	return names
}

// tableOf returns the table that key belongs in, and adds it if it is absent.
func tableOf(tree map[string]any, key string) map[string]any {
	section, _, nested := strings.Cut(key, ".")
	if !nested {
		return tree
	}
	if table, ok := tree[section].(map[string]any); ok {
		return table
	}
	table := map[string]any{}
	if tree[section] == nil { // walk reports a section of another type
		tree[section] = table
	}
	return table
}

// accepts reports whether key takes the sample, which reveals the key's type.
func accepts(key string, sample any) bool {
	return keys[key] != nil && keys[key](new(Config), sample) == ""
}

// envValue converts a variable to what the TOML parser would have returned.
func envValue(key, text string) (value any, why string) {
	if key == "client.password" {
		return text, ""
	}
	text = strings.TrimSpace(text)
	var err error
	switch {
	case accepts(key, true):
		if value, err = strconv.ParseBool(text); err != nil {
			why = "want true or false"
		}
	case accepts(key, 0.5):
		if value, err = strconv.ParseFloat(text, 64); err != nil {
			why = "want a number, as in 2 or 0.5"
		}
	case accepts(key, int64(1)) && !accepts(key, text): // The voter counts also take a word.
		if value, err = strconv.ParseInt(text, 10, 64); err != nil {
			why = "want a whole number"
		}
	case accepts(key, []any{}):
		return envList(key, text)
	case strings.HasPrefix(text, `"`) || strings.HasPrefix(text, "'"):
		why = "the value starts with a quotation mark: leave the quotes out"
	default:
		value = text
	}
	return value, why
}

// envList reads a TOML array, or items between commas or spaces.
func envList(key, text string) (value any, why string) {
	var doc map[string]any
	if _, err := toml.Decode("v = "+text, &doc); err == nil && strings.HasPrefix(text, "[") {
		return doc["v"], ""
	}
	if key == "users" {
		return nil, `want a TOML array, as in [{name = "app", passwords = ["…"], access = "write"}]`
	}
	var list []any
	for item := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		if n, err := strconv.ParseInt(item, 10, 64); err == nil && accepts(key, []any{int64(1)}) {
			list = append(list, n)
		} else {
			list = append(list, item)
		}
	}
	if len(list) == 0 {
		return nil, "want items between commas, or [] for none"
	}
	return list, ""
}

// blameEnv points a fault at the variable that set its key, instead of at a line.
func blameEnv(f *Fault, env map[string]string) {
	for _, name := range []string{envName(f.Key), envName(f.Key + fileSuffix)} {
		if env[name] != "" && slices.Contains(allKeys(), f.Key) {
			f.Line, f.Text = 0, f.Text+" (set by "+name+")"
			return
		}
	}
}

// envTypos finds the variables that nearly name a key. An unknown variable is no
// fault: the command line has its own, and Kubernetes adds some for each service.
func envTypos(env map[string]string) (warnings, slips []string) {
	for _, name := range slices.Sorted(maps.Keys(env)) {
		distance := func(key string) int { return edits(name, envName(key)) }
		key := slices.MinFunc(allKeys(), func(a, b string) int { return distance(a) - distance(b) })
		switch {
		case name == envName(key), name == "SHARDKV_USER", strings.HasSuffix(name, "_PORT"), distance(key) > 2:
		case slices.Contains(protectingKeys, key):
			slips = append(slips, fmt.Sprintf("%q is misspelled: write %s, or unset it", name, envName(key)))
		default:
			warnings = append(warnings, fmt.Sprintf("%q is ignored: did you mean %s?", name, envName(key)))
		}
	}
	return warnings, slips
}
