package cli

import (
	"strings"

	"shardkv/internal/base/glob"

	ucli "github.com/urfave/cli/v3"
)

// patterns is a flag that may be repeated. A StringSliceFlag would split a pattern at its commas.
type patterns []string

func (p *patterns) String() string { return strings.Join(*p, " ") }

func (p *patterns) Get() any { return []string(*p) }

func (p *patterns) Set(pattern string) error {
	*p = append(*p, pattern)
	return nil
}

func matchFlag(usage string) ucli.Flag {
	return &ucli.GenericFlag{Name: "match", Value: new(patterns), Usage: usage + "; may be repeated"}
}

func excludeFlag() ucli.Flag {
	return &ucli.GenericFlag{Name: "exclude", Value: new(patterns), Usage: "leave out the keys that match `PATTERN`, even if --match has them; may be repeated"}
}

// keyFilter reads --match and --exclude.
func keyFilter(cmd *ucli.Command) (glob.Filter, error) {
	for _, flag := range []string{"match", "exclude"} {
		for _, pattern := range cmd.StringSlice(flag) {
			if pattern == "" || len(pattern) > glob.MaxPattern {
				return glob.Filter{}, usagef("--%s: want a pattern of 1 to %d bytes, such as 'user:*'", flag, glob.MaxPattern)
			}
		}
	}
	return glob.Filter{Match: cmd.StringSlice("match"), Exclude: cmd.StringSlice("exclude")}, nil
}
