package config

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	exampleFile  = "../../config.example.toml"
	settingsPage = "../../docs/configuration.md"
	regenerate   = "go test ./node/config -run TestExample -rewrite"
)

const exampleHeader = `# Every key with its default. A key that is commented out shows a sample value instead.
# The comment on a switch says what "true" means.
# "shardkv check FILE" says whether a file is right. docs/configuration.md says how to set
# keys from the environment, and how to read secrets from files.
#
# Generated from that page by: ` + regenerate + `
`

// exampleUser follows the row of [[users]], whose keys have a page of their own.
const exampleUser = `# [[users]]
# name = "app"
# passwords = ["sha256:HEX"]
# access = "write"
# stored = false
# keys = ["app:*"]
# channels = ["app:*"]
# deny = ["flushall"]
`

// sampleValues has a value to show for each key whose default is no plain value.
var sampleValues = map[string]string{
	"name":                  `"host-a"`,
	"zone":                  `"eu-1a"`,
	"machine":               `"server-1"`,
	"cluster.key_families":  `[["bull:{}:*"], ["queues", "queue:default"]]`,
	"listen.sentinel":       `"0.0.0.0:26379"`,
	"advertise.client":      `"192.0.2.1:7379"`,
	"advertise.peer":        `"192.0.2.1:7380"`,
	"advertise.gossip":      `"192.0.2.1:7381"`,
	"advertise.http":        `"192.0.2.1:7382"`,
	"advertise.sentinel":    `"192.0.2.1:26379"`,
	"gossip.key":            `"…"`,
	"tls.ca":                `"ca.pem"`,
	"tls.cert":              `"host-a.pem"`,
	"tls.key":               `"host-a-key.pem"`,
	"tls.ca_key":            `"ca-key.pem"`,
	"client.strict_cluster": `true`,
	"client.max_clients":    `10000`,
	"client.password":       `"…"`,
	"memory.total":          `"1GiB"`,
	"memory.memtable":       `"24MiB"`,
	"memory.log_cache":      `"4MiB"`,
	"memory.client_output":  `"256MiB"`,
	"memory.work":           `"256MiB"`,
	"memory.commands":       `"64MiB"`,
	"memory.batches":        `"32MiB"`,
}

var (
	codeSpan = regexp.MustCompile("`([^`]+)`")
	pageLink = regexp.MustCompile(`\[([^\[\]]+)\]\(([^)]+)\)`)
)

// setting is a row of the manual's table. The texts are Markdown.
type setting struct {
	keys       []string
	theDefault string
	meaning    string
}

// If this fails, the manual and the example file disagree.
func TestExampleFollowsTheManual(t *testing.T) {
	want := renderExample(t, readSettings(t))
	if *rewrite {
		if err := os.WriteFile(exampleFile, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if readText(t, exampleFile) != want {
		t.Errorf("config.example.toml differs from the table in docs/configuration.md: run %s", regenerate)
	}
}

// If this fails, the manual gives a wrong default.
func TestExampleHasTheDefaults(t *testing.T) {
	got, err := Parse("config.example.toml", []byte(readText(t, exampleFile)), testHost)
	if err != nil {
		t.Fatal(err)
	}
	want, err := Default().Complete(testHost)
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	if got.Name != "host-a" || got.Advertise != got.Listen {
		t.Errorf("name and advertise do not come from the host: %+v", got)
	}
}

func TestExampleHasEveryKey(t *testing.T) {
	var listed []string
	for _, s := range readSettings(t) {
		listed = append(listed, s.keys...)
	}
	for key := range keys {
		if !slices.Contains(listed, key) {
			t.Errorf("add %s to the table in docs/configuration.md", key)
		}
	}
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func readSettings(t *testing.T) []setting {
	_, section, _ := strings.Cut(readText(t, settingsPage), "\n## Settings\n")
	section, _, _ = strings.Cut(section, "\n## ")
	row := regexp.MustCompile("(?m)^\\| (`.*) \\| (.+) \\| (.+) \\|$")
	var settings []setting
	for _, cells := range row.FindAllStringSubmatch(section, -1) {
		s := setting{theDefault: cells[2], meaning: cells[3]}
		for _, span := range codeSpan.FindAllStringSubmatch(cells[1], -1) {
			s.keys = append(s.keys, strings.Trim(span[1], "[]"))
		}
		settings = append(settings, s)
	}
	return settings
}

func renderExample(t *testing.T, settings []setting) string {
	text := exampleHeader
	lastTable := ""
	for _, s := range settings {
		if s.keys[0] == "users" {
			text += "\n" + commentOf(s.meaning) + exampleUser
			continue
		}
		if table, _, found := strings.Cut(s.keys[0], "."); found && table != lastTable {
			text += "\n[" + table + "]\n"
			lastTable = table
		}
		text += "\n" + renderSetting(t, s)
	}
	return text
}

// renderSetting writes a row's keys with their default, or else commented out with a sample.
func renderSetting(t *testing.T, s setting) string {
	isPlain := codeSpan.FindString(s.theDefault) == s.theDefault
	text := commentOf(s.meaning)
	if !isPlain {
		text += commentOf("default: " + s.theDefault)
	}
	for _, key := range s.keys {
		name := key[strings.LastIndexByte(key, '.')+1:]
		switch {
		case isPlain:
			text += fmt.Sprintf("%s = %s\n", name, strings.Trim(s.theDefault, "`"))
		case sampleValues[key] != "":
			text += fmt.Sprintf("# %s = %s\n", name, sampleValues[key])
		default:
			t.Fatalf("add a value for %s to sampleValues", key)
		}
	}
	return text
}

// commentOf turns Markdown into lines of comment, with the targets of its links at the end.
func commentOf(markdown string) string {
	const width = 100
	plain := strings.ReplaceAll(pageLink.ReplaceAllString(markdown, "$1"), "`", "")
	text := ""
	line := "#"
	for word := range strings.FieldsSeq(plain) {
		if len(line)+len(word) >= width {
			text += line + "\n"
			line = "#"
		}
		line += " " + word
	}
	text += line + "\n"
	for _, link := range pageLink.FindAllStringSubmatch(markdown, -1) {
		target := link[2]
		if strings.HasPrefix(target, "#") {
			target = "configuration.md" + target
		}
		text += "# see docs/" + target + "\n"
	}
	return text
}
