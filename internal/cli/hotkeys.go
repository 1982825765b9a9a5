package cli

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"shardkv/internal/diag"
	"shardkv/node/api"

	ucli "github.com/urfave/cli/v3"
)

// maxShownKey is how many bytes of a key a table shows; JSON has them all.
const maxShownKey = 200

func (c *command) hotkeys() *ucli.Command {
	return &ucli.Command{
		Name:   "hotkeys",
		Usage:  "the busiest keys of the last seconds, and moves that would even out the load",
		Flags:  []ucli.Flag{countFlag(api.DefaultHotKeys, "keys")},
		Before: arity(0, 0),
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			count := cmd.Int("count")
			if count < 1 || count > api.MaxHotKeys {
				return usagef("--count %d: want 1 to %d", count, api.MaxHotKeys)
			}
			cl, raw, err := globalFlags(ctx, cmd)
			if err != nil {
				return err
			}
			var t api.Traffic
			if _, err := cl.get(ctx, "/v1/traffic", url.Values{"count": {strconv.Itoa(count)}}, answerTimeout, &t); err != nil {
				return err
			}
			if len(t.Unanswered) > 0 {
				c.warn([]string{"the clients of " + readable(strings.Join(t.Unanswered, ", ")) + " are not counted: no answer"})
			}
			if raw {
				return c.printJSON(t.Keys)
			}
			return c.print(hotKeysText(t) + adviceText(t.Advice))
		},
	}
}

func hotKeysText(traffic api.Traffic) string {
	if len(traffic.Keys) == 0 {
		return "no key stands out in the last seconds\n"
	}
	t := newTable(">READS/S", ">WRITES/S", ">SHARE", ">SHARD", ">GROUP", ">DB", "KEY")
	for _, k := range traffic.Keys {
		t.row(number(k.Reads), number(k.Writes), percent(k.Sum(), traffic.Sum()), fmt.Sprint(k.Shard), owner(k.GID), fmt.Sprint(k.DB), keyCell(k.Key, k.KeyBase64))
	}
	t.total(number(traffic.Reads), number(traffic.Writes), "", "", "", "", "all keys")
	return t.String()
}

// keyCell returns a key for a table, given its fields in JSON.
func keyCell(key, encoded string) string {
	name := diag.Raw(key, encoded)
	switch {
	case len(name) > maxShownKey:
		return readable(diag.Cut(name, maxShownKey)) + "…"
	case name == "" || name != strings.TrimSpace(name):
		return strconv.Quote(name)
	}
	return readable(name)
}

func adviceText(a *api.Advice) string {
	if a == nil {
		return ""
	}
	text := "\n" + a.Text + "\n"
	for _, m := range a.Moves {
		text += fmt.Sprintf("  shardkv group move %d %d\n", m.Shard, m.To)
	}
	return text
}
