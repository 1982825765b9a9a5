package command

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/version"
)

const (
	referenceFile = "../../../docs/reference.md"
	regenerate    = "go test ./node/redis/command -run TestReference -rewrite"
	referenceMark = "<!-- The rest is generated: " + regenerate + " -->\n"
)

var rewrite = flag.Bool("rewrite", false, "write the reference anew")

func TestReference(t *testing.T) {
	text, err := os.ReadFile(referenceFile)
	if err != nil {
		t.Fatal(err)
	}
	prose, _, _ := strings.Cut(string(text), referenceMark)
	want := prose + referenceMark + reference()
	if *rewrite {
		if err := os.WriteFile(referenceFile, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(text) != want {
		t.Errorf("docs/reference.md differs from the command table: run %s", regenerate)
	}
}

// reference renders the command table, group by group.
func reference() (text string) {
	rows := map[string]string{}
	for _, cmd := range Table {
		if len(cmd.Subs) == 0 || cmd.Takes(1) {
			rows[cmd.Doc.Group] += referenceRow("", cmd)
		}
		for _, sub := range cmd.Subs {
			rows[cmd.Doc.Group] += referenceRow(cmd.Name+" ", sub)
		}
	}
	for _, group := range slices.Sorted(maps.Keys(rows)) {
		text += "\n### " + strings.ToUpper(group[:1]) + group[1:] + "\n\n" + referenceTable(rows[group])
	}
	text += "\n## Unsupported commands\n\nThese are the other commands of Redis 7.2. Each gets an `-ERR` that says what to use instead.\n\n| commands | instead |\n|---|---|\n"
	for _, row := range unsupported {
		names := strings.NewReplacer(" ", "`, `", "|", " ").Replace(strings.ToUpper(row.names))
		text += "| `" + names + "` | " + strings.ToUpper(row.instead[:1]) + row.instead[1:] + ". |\n"
	}
	return text
}

// referenceTable leaves out the column of access if it is empty in every row.
func referenceTable(rows string) string {
	const noAccess = "  |\n"
	if strings.Count(rows, noAccess) == strings.Count(rows, "\n") {
		return "| command | effect |\n|---|---|\n" + strings.ReplaceAll(rows, noAccess, "\n")
	}
	return "| command | effect | access |\n|---|---|---|\n" + rows
}

func referenceRow(prefix string, cmd *Command) string {
	access := ""
	switch {
	case cmd.Flags.Has(kv.FlagDenyOOM):
		access = "adds data"
	case cmd.Flags.Has(kv.FlagWrite):
		access = "writes"
	case cmd.Flags.Has(kv.FlagReadOnly):
		access = "reads"
	}
	usage := strings.TrimSpace(strings.ToUpper(prefix+cmd.Name) + " " + cmd.Doc.Syntax)
	summary := cmd.Doc.Summary
	if cmd.Version > version.Floor {
		summary += fmt.Sprintf(" It needs [cluster version](upgrading.md) %d.", cmd.Version)
	}
	return fmt.Sprintf("| `%s` | %s | %s |\n", strings.ReplaceAll(usage, "|", `\|`), summary, access)
}
