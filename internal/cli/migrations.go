package cli

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"shardkv/node/api"

	ucli "github.com/urfave/cli/v3"
)

func (c *command) migrations() *ucli.Command {
	cmd := listing(c, "migrations", "the shards on the move, and what they wait for", "/v1/migrations", func(m []api.Migration) string {
		if len(m) == 0 {
			return "no shard is on the move\n"
		}
		return migrationsText(m, c.now(), false)
	})
	cmd.ArgsUsage = "[cancel]"
	cmd.Before = func(ctx context.Context, cmd *ucli.Command) (context.Context, error) {
		if cmd.Args().First() == "cancel" {
			return ctx, nil
		}
		return ctx, want(cmd, 0, 0)
	}
	cmd.Commands = []*ucli.Command{{
		Name:   "cancel",
		Usage:  "end the moves that have not frozen; their shards stay where they are",
		Before: arity(0, 0),
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			return post(c, ctx, cmd, "/v1/migrations/cancel", nil, orderTimeout, func(done api.Changed) (string, []string) { return cancelledText(done), done.Warnings })
		},
	}}
	return cmd
}

func cancelledText(done api.Changed) string {
	if done.ConfigNum == 0 {
		return "no shard is on the move\n"
	}
	text := fmt.Sprintf("config %d ends all moves, and keeps %s from moving\n", done.ConfigNum, plural(len(done.Moves), "shard"))
	if len(done.Moves) == 0 {
		return fmt.Sprintf("config %d ends all moves; every shard is at its owner\n", done.ConfigNum)
	}
	t := newTable(">SHARD", ">STAYS ON", ">WAS BOUND FOR")
	for _, m := range done.Moves {
		t.row(fmt.Sprint(m.Shard), owner(m.From), owner(m.To))
	}
	return text + "\n" + t.String()
}

// migrationsText lists moves. If they are part of a plan, their total has no percentage or time,
// which would be taken for the plan's.
func migrationsText(migrations []api.Migration, now time.Time, partOfPlan bool) string {
	t := newTable(">SHARD", ">FROM", ">TO", ">CONFIG", "STATE", ">MOVED", ">OF", ">DONE", "PHASE", ">RATE", ">LEFT", ">AGE", ">IDLE", "WAITS FOR")
	sum := api.Migration{State: "gcing"}
	for _, m := range migrations {
		moved, of, done := progressCells(m)
		rate, left := rateCells(m)
		sum.BytesPerSecond += m.BytesPerSecond
		t.row(fmt.Sprint(m.Shard), fmt.Sprint(m.From), fmt.Sprint(m.To), number(m.ConfigNum), m.State, moved, of, done, cmp.Or(m.Phase, "-"), rate, left,
			orUnknown(age(now.Sub(m.Started)), m.AgeUnknown), orUnknown(age(now.Sub(m.LastProgress())), m.AgeUnknown), cmp.Or(oneLine(m.WaitsFor), "-"))
		sum.Bytes, sum.BytesTotal = sum.Bytes+m.Bytes, sum.BytesTotal+m.BytesTotal
		sum.SizeUnknown, sum.ProgressUnknown = sum.SizeUnknown || m.SizeUnknown, sum.ProgressUnknown || m.ProgressUnknown
		if m.State != "gcing" {
			sum.State = m.State
		}
	}
	moved, of, done := progressCells(sum)
	if sum.BytesPerSecond > 0 && !sum.SizeUnknown && !sum.ProgressUnknown {
		sum.SecondsLeft = (sum.BytesTotal - sum.Bytes + sum.BytesPerSecond - 1) / sum.BytesPerSecond
	}
	rate, left := rateCells(sum)
	if partOfPlan {
		done, left = "", ""
	}
	t.total("total", "", "", "", plural(len(migrations), "shard"), moved, of, done, "", rate, left, "", "", "")
	return t.String()
}

// progressCells shows 100% only once all of a shard has arrived.
func progressCells(m api.Migration) (moved, of, done string) {
	done = "100%"
	if m.State != "gcing" {
		done = orUnknown(percent(min(m.Bytes, m.BytesTotal-1), m.BytesTotal), m.SizeUnknown || m.ProgressUnknown)
	}
	return orUnknown(size(m.Bytes), m.ProgressUnknown), orUnknown(size(m.BytesTotal), m.SizeUnknown), done
}

func rateCells(m api.Migration) (rate, left string) {
	if m.BytesPerSecond == 0 {
		return "-", "-"
	}
	return size(m.BytesPerSecond) + "/s", orUnknown(age(time.Duration(m.SecondsLeft)*time.Second), m.SecondsLeft <= 0)
}
