package cli

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"shardkv/internal/base/timespan"
	"shardkv/internal/diag"
	"shardkv/internal/kv"

	ucli "github.com/urfave/cli/v3"
)

// spaceCount is shorter than other lists, since space prints two.
const spaceCount = 20

func (c *command) space() *ucli.Command {
	return &ucli.Command{
		Name:  "space",
		Usage: "what fills the disks: bytes by key prefix, and the largest keys",
		Flags: []ucli.Flag{
			&ucli.IntFlag{Name: "db", Usage: "only database `N`", DefaultText: "all"},
			&ucli.StringFlag{Name: "prefix", Usage: "only keys that begin with `TEXT`, by what follows"},
			countFlag(spaceCount, "prefixes, and as many keys"),
		},
		Before: arity(0, 0),
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			space, raw, err := diagnose[diag.Space](ctx, cmd, "/v1/space", url.Values{"prefix": {cmd.String("prefix")}})
			if err != nil {
				return err
			}
			if space.MissingShards > 0 {
				c.warn([]string{"the figures lack " + plural(space.MissingShards, "shard") + ": no answer, or a move"})
			}
			if raw {
				return c.printJSON(space)
			}
			return c.print(spaceText(space, cmd.Int("count")) + recordsText(space.OnceRecords) + outboxesText(space.OutboxBytes))
		},
	}
}

func spaceText(s diag.Space, count int) string {
	if s.Keys == 0 && s.Estimated {
		return "the samples hold no such key\n"
	}
	if s.Keys == 0 {
		return "no keys\n"
	}
	about := ""
	if s.Estimated {
		about = "~"
	}
	prefixes := newTable(">BYTES", ">SHARE", ">KEYS", "PREFIX")
	other := diag.Prefix{Keys: s.Keys, Bytes: s.Bytes}
	for _, p := range s.Prefixes {
		name := keyCell(p.Prefix, p.PrefixBase64)
		if p.Prefix == "" {
			name = "(no prefix)"
		}
		prefixes.row(about+size(p.Bytes), share(p.Bytes, s.Bytes), about+number(p.Keys), name)
		other.Keys -= p.Keys
		other.Bytes -= p.Bytes
	}
	if len(s.Prefixes) == count && other.Keys > 0 && other.Bytes > 0 {
		prefixes.row(about+size(other.Bytes), share(other.Bytes, s.Bytes), about+number(other.Keys), "(other prefixes)")
	}
	prefixes.total(about+size(s.Bytes), "", about+number(s.Keys), "all")
	largest := newTable(">BYTES", ">SHARE", "TYPE", ">DB", "KEY")
	for _, k := range s.Largest {
		largest.row(size(k.Bytes), share(k.Bytes, s.Bytes), k.Type, strconv.Itoa(k.DB), keyCell(k.Key, k.KeyBase64))
	}
	text := prefixes.String() + "\n" + largest.String()
	if s.Estimated {
		text += "\n~ is estimated from samples. Keys below 16 KiB are listed only if they were sampled.\n"
	}
	return text
}

func recordsText(records diag.OnceRecords) string {
	if records.Count == 0 {
		return ""
	}
	about := ""
	if records.Estimated {
		about = "~"
	}
	return fmt.Sprintf("\nONCE keeps %s%s beside the keys, in %s%s.\n", about, size(records.Bytes), about, plural(int(records.Count), "record"))
}

func outboxesText(bytes int64) string {
	if bytes == 0 {
		return ""
	}
	return fmt.Sprintf("\nThe outboxes of feeds keep %s beside the keys: see `shardkv feed list`.\n", size(bytes))
}

func share(part, whole int64) string {
	return fmt.Sprintf("%.1f%%", 100*float64(part)/float64(max(whole, 1)))
}

func (c *command) inspect() *ucli.Command {
	return &ucli.Command{
		Name:      "inspect",
		Usage:     "a key's type, size, expiry and place, and its first elements",
		ArgsUsage: "KEY",
		Flags: []ucli.Flag{
			&ucli.IntFlag{Name: "db", Usage: "look in database `N`"},
			&ucli.BoolFlag{Name: "quoted", Usage: "KEY is in double quotes and has escapes, as other commands print it"},
			&ucli.StringFlag{Name: "cursor", Usage: "go on at the `CURSOR` that the last page ended with"},
		},
		Before: arity(1, 1),
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			name := cmd.Args().First()
			if cmd.Bool("quoted") {
				var err error
				if name, err = strconv.Unquote(name); err != nil {
					return usagef(`--quoted: want a key such as '"user\xff"'`)
				}
			}
			if len(name) > maxKey {
				return usagef("the key has %d bytes: want %d or fewer", len(name), maxKey)
			}
			key, raw, err := diagnose[diag.Key](ctx, cmd, "/v1/inspect", url.Values{"key": {name}, "cursor": {cmd.String("cursor")}})
			if err != nil {
				return err
			}
			if raw {
				return c.printJSON(key)
			}
			return c.print(keyText(key))
		},
	}
}

func keyText(k diag.Key) string {
	expires := "never"
	if k.TTL >= 0 {
		const longest = 100 * 365 * 24 * time.Hour // a Duration holds little more
		expires = "in " + timespan.Format(time.Duration(min(k.TTL, longest.Milliseconds()))*time.Millisecond)
	}
	var b strings.Builder
	for _, line := range [][2]string{
		{"key", readable(diag.Raw(k.Key, k.KeyBase64))},
		{"type", k.Type},
		{"length", number(k.Length)},
		{"bytes", size(k.Bytes)},
		{"expires", expires},
		{"place", fmt.Sprintf("database %d, slot %d, shard %d, group %s, leader %s", k.DB, k.Slot, k.Shard, owner(k.GID), orUnknown(k.Leader, k.Leader == ""))},
	} {
		fmt.Fprintf(&b, "%-8s %s\n", line[0], line[1])
	}
	b.WriteString("\n" + elementsText(k))
	if k.Next != "" {
		fmt.Fprintf(&b, "\nthere is more: add --cursor %s\n", k.Next)
	}
	return b.String()
}

// elementTitles head the names and the values of each type's elements.
var elementTitles = map[string][]string{
	kv.String.String(): {">OFFSET", "VALUE"},
	kv.List.String():   {">INDEX", "VALUE"},
	kv.Hash.String():   {"FIELD", "VALUE"},
	kv.Set.String():    {"MEMBER", ""},
	kv.ZSet.String():   {"MEMBER", "SCORE"},
	kv.Stream.String(): {"ID", "FIELDS"},
}

func elementsText(k diag.Key) string {
	titles, known := elementTitles[k.Type]
	if !known {
		titles = []string{"NAME", "VALUE"}
	}
	t := newTable(titles...)
	for _, e := range k.Elements {
		value := elementValue(e)
		if e.Fields != nil {
			var fields []string
			for _, f := range e.Fields {
				fields = append(fields, keyCell(f.Name, f.NameBase64)+"="+elementValue(f))
			}
			value = strings.Join(fields, "  ") + value
		}
		t.row(keyCell(e.Name, e.NameBase64), value)
	}
	return t.String()
}

func elementValue(e diag.Element) string {
	text := readable(diag.Raw(e.Value, e.ValueBase64))
	if e.Omitted > 0 {
		text += "… (" + size(int64(e.Omitted)) + " more)"
	}
	return text
}
