package config

import (
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"shardkv/internal/base/timespan"
)

// scalar makes the setter of a key whose TOML value is a V, which wanted describes.
// If parse returns an error, the field keeps its default.
func scalar[V, T any](wanted string, parse func(V) (T, error)) func(field func(*Config) *T) func(*Config, any) string {
	return func(field func(*Config) *T) func(*Config, any) string {
		return func(c *Config, v any) string {
			raw, ok := v.(V)
			if !ok {
				return want(wanted, v)
			}
			parsed, err := parse(raw)
			if err != nil {
				return err.Error()
			}
			*field(c) = parsed
			return ""
		}
	}
}

// The types of scalar keys.
var (
	text      = scalar("a string in quotes", func(s string) (string, error) { return s, nil })
	password  = scalar("a string in quotes", func(s string) (Secret, error) { return Secret(s), nil })
	count     = scalar("a whole number", func(n int64) (int, error) { return int(n), nil })
	nonZero   = scalar("a whole number", parseNonZero)
	boolean   = scalar("true or false", func(b bool) (bool, error) { return b, nil })
	logLevel  = scalar("a string in quotes", ParseLogLevel)
	gossipKey = scalar("a string in quotes", parseGossipKey)
	duration  = scalar(`a duration in quotes, as in "5s"`, parseDuration)
	size      = scalar(`bytes with a unit in quotes, as in "64MiB"`, parseMemory)
	space     = scalar(`an amount of space in quotes, as in "5%" or "512MiB"`, ParseSpace)
	rate      = scalar(`"auto", "unlimited" or a rate in quotes, as in "12MiB/s"`, parseRate)
)

// voters reads a number of voters, or "auto", with which a cluster forms with one.
func voters(field func(*Config) (n *int, auto *bool)) func(*Config, any) string {
	return func(c *Config, v any) string {
		n, auto := field(c)
		*auto = v == "auto"
		if *auto {
			v = int64(1)
		}
		number, ok := v.(int64)
		if !ok {
			return want(`a whole number or "auto"`, v)
		}
		*n = int(number)
		return ""
	}
}

// given refuses the empty string where it would silently mean "not given".
func given(set func(*Config, any) string) func(*Config, any) string {
	return func(c *Config, v any) string {
		if v == "" {
			return "empty: want host:port, or leave the key out"
		}
		return set(c, v)
	}
}

// ParseLogLevel reads debug, info, warn or error, in any letter case.
func ParseLogLevel(s string) (slog.Level, error) {
	for _, level := range []slog.Level{slog.LevelDebug, slog.LevelInfo, slog.LevelWarn, slog.LevelError} {
		if strings.EqualFold(s, level.String()) {
			return level, nil
		}
	}
	return 0, fmt.Errorf("%q is not a log level: want debug, info, warn or error", s)
}

// texts reads a list of strings; what and example describe them in a fault.
func texts(what, example string, field func(*Config) *[]string) func(*Config, any) string {
	return func(c *Config, v any) string {
		all, why := stringList(what, example, v)
		if why == "" {
			*field(c) = all
		}
		return why
	}
}

func stringList(what, example string, v any) (all []string, why string) {
	list, ok := v.([]any)
	if !ok {
		return nil, want(fmt.Sprintf("a list of %s, as in [%q]", what, example), v)
	}
	for _, item := range list {
		s, ok := item.(string)
		if !ok {
			return nil, "among the " + what + ", " + want("a string in quotes", item)
		}
		all = append(all, s)
	}
	return all, ""
}

func parseGossipKey(s string) (Secret, error) {
	raw, err := base64.StdEncoding.Strict().DecodeString(s)
	if err != nil || strings.ContainsAny(s, "\r\n") {
		return "", errors.New("not base64: `head -c 32 /dev/urandom | base64` makes a key") // s may be a mistyped key, so it is not shown
	}
	return Secret(raw), nil
}

func parseDuration(s string) (time.Duration, error) {
	d, err := timespan.Parse(s)
	if err != nil {
		return 0, fmt.Errorf(`%q is not a duration: want a number with a unit, as in "5s" or "500ms"`, s)
	}
	return d, nil
}

func replaceAfter(c *Config, v any) string {
	s, _ := v.(string)
	d, _ := timespan.Parse(s) // 0 if it is none
	if d < time.Millisecond && !strings.EqualFold(s, "never") {
		return `want a duration above zero in quotes, as in "5m", or "never"`
	}
	c.Cluster.ReplaceAfter = d
	return ""
}

func rebalanceAfter(c *Config, v any) string {
	s, _ := v.(string)
	d, _ := timespan.Parse(s) // 0 if it is none
	if d < time.Second {
		return `want a duration of 1s or more in quotes, as in "1m"; ` + "`shardkv rebalance pause` stops the planner"
	}
	c.Cluster.RebalanceAfter = d
	return ""
}

// parseNonZero refuses the 0 that stands for the default in a Config.
func parseNonZero(n int64) (int, error) {
	if n == 0 {
		return 0, errors.New("0 is too few: want 1 or more")
	}
	return int(n), nil
}

// onceWindow refuses the 0 that stands for the default in a Config.
func onceWindow(c *Config, v any) string {
	fault := duration(func(c *Config) *time.Duration { return &c.Client.OnceWindow })(c, v)
	if fault == "" && c.Client.OnceWindow == 0 {
		return `0s would remember no command: want a duration such as "10m"`
	}
	return fault
}

// want says which type was wanted and which was found, never the value: it may
// be a password under the wrong key.
func want(wanted string, found any) string {
	kind := "a date or time"
	switch found.(type) {
	case string:
		kind = "a string"
	case int64:
		kind = "a whole number"
	case float64:
		kind = "a number with a fraction"
	case bool:
		kind = "true or false"
	case []any:
		kind = "a list"
	case map[string]any, []map[string]any:
		kind = "a table"
	}
	return "want " + wanted + ", found " + kind
}
