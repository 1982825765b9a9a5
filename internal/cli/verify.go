package cli

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/diag"
	"shardkv/internal/kv"
	"shardkv/node/api"

	ucli "github.com/urfave/cli/v3"
)

func (c *command) verify() *ucli.Command {
	return &ucli.Command{
		Name:  "verify",
		Usage: "compare every shard's content across its replicas at one log index; exit status 1 where two differ",
		Description: "The verdict is the first line, and shards that differ come first.\n" +
			"A torn key, whose header disagrees with its elements, is named and also gives exit status 1.\n" +
			"LANES counts the entries of a shard's dedup table, by which a retry takes effect once.",
		Flags:  []ucli.Flag{&ucli.DurationFlag{Name: "timeout", Usage: "how long to wait for replicas", Value: time.Minute}},
		Before: arity(0, 0),
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			timeout := cmd.Duration("timeout")
			if timeout <= 0 || timeout > api.MaxVerify {
				return usagef("--timeout %v: want more than nothing and up to %v", timeout, api.MaxVerify)
			}
			cl, raw, err := globalFlags(ctx, cmd)
			if err != nil {
				return err
			}
			var v api.Verification
			body, err := cl.get(ctx, "/v1/verify", url.Values{"timeout": {timeout.String()}}, timeout+answerTimeout, &v)
			if err != nil {
				return err
			}
			out := string(body)
			if !raw {
				out = verificationText(v)
			}
			if err := c.print(out); err != nil {
				return err
			}
			return judge(v)
		},
	}
}

// judge makes a failed verification the command's failure.
func judge(v api.Verification) error {
	if v.OK {
		return nil
	}
	var bad []string
	for _, s := range v.Shards {
		if !s.OK {
			bad = append(bad, fmt.Sprintf("shard %d of group %d", s.Shard, s.GID))
		}
	}
	switch n := len(bad); {
	case n == 0 && v.Torn.Count > 0:
		return fmt.Errorf("found %s: %s", plural(int(v.Torn.Count), "torn key"), tornAdvice)
	case n == 0:
		return fmt.Errorf("not everything could be compared: %s", cmp.Or(strings.Join(slices.Concat(v.Unanswered, v.Torn.Unchecked), "; "), "-"))
	case n > 3:
		return fmt.Errorf("the replicas of %d shards differ or do not answer: %s and others", n, strings.Join(bad[:3], ", "))
	default:
		return fmt.Errorf("the replicas of %s differ or do not answer", strings.Join(bad, ", "))
	}
}

func verificationText(v api.Verification) string {
	var b strings.Builder
	bad, unknown := 0, 0
	for _, s := range v.Shards {
		switch {
		case s.OK:
		case len(s.Replicas) == 0:
			unknown++
		default:
			bad++
		}
	}
	switch {
	case bad+unknown == 0 && v.Torn.Count > 0:
		fmt.Fprintf(&b, "%s TORN\n", plural(int(v.Torn.Count), "key"))
	case bad+unknown == 0 && !v.OK && len(v.Torn.Unchecked) > 0:
		b.WriteString("NOT all keys were checked\n")
	case bad == 0 && v.OK && len(v.Unanswered) > 0:
		fmt.Fprintf(&b, "the replicas of %s that answered are equal\n", plural(len(v.Shards), "shard"))
	case bad == 0 && v.OK:
		fmt.Fprintf(&b, "all replicas of %s are equal\n", plural(len(v.Shards), "shard"))
	default:
		fmt.Fprintf(&b, "%d of %s NOT equal", bad, plural(len(v.Shards), "shard"))
		if unknown > 0 {
			fmt.Fprintf(&b, ", %d not compared", unknown)
		}
		b.WriteString("\n")
	}
	for _, line := range v.Unanswered {
		b.WriteString("  ! no answer: " + oneLine(line) + "\n")
	}
	b.WriteString(tornText(v.Torn) + "\n")
	t := newTable(">SHARD", ">GROUP", ">INDEX", ">KEYS", ">LANES", "RESULT", "REPLICAS")
	var keys int64
	shards := slices.Clone(v.Shards)
	slices.SortStableFunc(shards, func(a, b api.VerifiedShard) int { return order(a.OK) - order(b.OK) })
	for _, s := range shards {
		result, most := "equal", api.VerifiedReplica{}
		if !s.OK {
			result = "DIFFER"
		}
		if len(s.Replicas) == 0 {
			result = "no answer"
		}
		var names []string
		for _, r := range s.Replicas {
			if r.Keys >= most.Keys && r.Error == "" {
				most = r
			}
			names = append(names, replicaText(r, s.OK))
		}
		t.row(fmt.Sprint(s.Shard), owner(s.GID), number(s.Index), number(most.Keys), number(most.Lanes), result, strings.Join(names, ", "))
		keys += most.Keys
	}
	t.total("total", "", "", number(keys), "", "", "")
	return b.String() + t.String()
}

const tornAdvice = "remove each with DEL, then write it again or take it from a backup"

func tornText(torn adminapi.Torn) string {
	var b strings.Builder
	for _, k := range torn.Keys {
		key, remedy := kv.Key{DB: kv.DBOf(int(k.DB)), Name: diag.Raw(k.Key, k.KeyBase64)}, "DEL"
		if k.DB == kv.FunctionDB && k.Key == kv.FunctionKey {
			remedy = "FUNCTION FLUSH"
		}
		fmt.Fprintf(&b, "  ! torn: the %s %s (shard %d) disagrees with its header; %s removes it\n", k.Type, key.Quoted(), k.Shard, remedy)
	}
	if more := int(torn.Count) - len(torn.Keys); more > 0 {
		fmt.Fprintf(&b, "  ! torn: %s not shown; up to %d are, if the user may read them\n", plural(more, "key"), adminapi.MaxTornKeys)
	}
	for _, line := range torn.Unchecked {
		b.WriteString("  ! not checked for torn keys: " + oneLine(line) + "\n")
	}
	return b.String()
}

// order puts what differs first.
func order(ok bool) int {
	if ok {
		return 1
	}
	return 0
}

func replicaText(r api.VerifiedReplica, equal bool) string {
	const digits = 12 // enough to tell two hashes apart
	switch {
	case r.Error != "":
		return fmt.Sprintf("%s (%s)", r.Node, oneLine(r.Error))
	case equal:
		return r.Node
	default:
		return fmt.Sprintf("%s (%s, %s)", r.Node, r.Hash[:min(digits, len(r.Hash))], plural(int(r.Keys), "key"))
	}
}
