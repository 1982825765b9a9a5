package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/base/wake"
	"shardkv/node/api"

	ucli "github.com/urfave/cli/v3"
)

// drainPoll is short enough to see the end at the drained node, which exits 2 s after it.
const drainPoll = 500 * time.Millisecond

func (c *command) rebalance() *ucli.Command {
	order := func(name, usage, result string) *ucli.Command {
		return &ucli.Command{Name: name, Usage: usage, Before: arity(0, 0), Action: func(ctx context.Context, cmd *ucli.Command) error {
			return post(c, ctx, cmd, "/v1/rebalance/"+name, nil, orderTimeout, func(adminapi.Rebalance) (string, []string) { return result + "\n", nil })
		}}
	}
	return &ucli.Command{
		Name:  "rebalance",
		Usage: "stop or start the planner, which places the replicas of automatic nodes",
		Commands: []*ucli.Command{
			order("pause", "start no further step, not even to replace a failed host", "rebalancing is paused; steps that have started will finish"),
			order("resume", "go on with the plan", "rebalancing is on"),
		},
	}
}

func planText(steps []adminapi.Step) string {
	t := newTable("STEP", "REASON", "WAITS FOR")
	for _, s := range steps {
		t.row(oneLine(s.Action), oneLine(s.Reason), cmp.Or(oneLine(s.WaitsFor), "-"))
	}
	return t.String()
}

func (c *command) nodeDrain() *ucli.Command {
	return &ucli.Command{
		Name:      "drain",
		Usage:     "move all replicas off a node with automatic roles, which then leaves for good",
		ArgsUsage: "NAME",
		Flags: []ucli.Flag{
			&ucli.BoolFlag{Name: "cancel", Usage: "end the drain: the node stays, and gets its share again"},
			&ucli.BoolFlag{Name: "dry-run", Usage: "print the plan and change nothing"},
			&ucli.BoolFlag{Name: "wait", Usage: "return once the node has left"},
			&ucli.DurationFlag{Name: "timeout", Usage: "how long --wait waits", Value: time.Hour},
		},
		Before: arity(1, 1),
		Action: c.drain,
	}
}

func (c *command) drain(ctx context.Context, cmd *ucli.Command) error {
	request := adminapi.DrainRequest{Node: cmd.Args().First(), DryRun: cmd.Bool("dry-run"), Cancel: cmd.Bool("cancel")}
	if request.Cancel && cmd.Bool("wait") {
		return usagef("--cancel takes effect at once: leave out --wait")
	}
	timeout, err := waitTimeout(cmd, "node drain")
	if err != nil {
		return err
	}
	cl, err := newClient(ctx, cmd)
	if err != nil {
		return err
	}
	w := drainWatch{client: *cl, node: request.Node}
	if cmd.Bool("wait") {
		_, _ = w.status(ctx) // An empty node leaves at once, so learn of the others first.
	}
	var answer adminapi.Drain
	err = post(c, ctx, cmd, "/v1/node/drain", request, orderTimeout, func(d adminapi.Drain) (string, []string) {
		switch answer = d; {
		case d.Left:
			return d.Node + " has left the cluster already\n", nil
		case request.Cancel && request.DryRun:
			return d.Node + " can stay with this plan\n\n" + planText(d.Plan), d.Warnings
		case request.Cancel:
			return d.Node + " stays, and gets its share again\n", d.Warnings
		case request.DryRun:
			return d.Node + " can be drained with this plan\n\n" + planText(d.Plan), d.Warnings
		}
		return d.Node + " is being drained, and will leave for good\n\n" + planText(d.Plan), d.Warnings
	})
	if err != nil || answer.Left || !cmd.Bool("wait") {
		return err
	}
	start := c.now()
	if err := w.wait(ctx, timeout, c.newWaitProgress(0)); err != nil {
		return err
	}
	fmt.Fprintf(c.stderr, "%s was drained in %.1f s, and has left the cluster for good\n", request.Node, c.now().Sub(start).Seconds())
	return nil
}

// drainWatch follows a drain. The node that it asks may be the one that leaves.
type drainWatch struct {
	client  client
	node    string
	cluster string   // its id
	others  []string // http addresses to turn to
}

func (w *drainWatch) wait(ctx context.Context, timeout time.Duration, progress *waitProgress) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer progress.clear()
	left := "no node answered since"
	for {
		st, err := w.status(ctx)
		member := slices.IndexFunc(st.Members, func(m api.Member) bool { return m.Node == w.node })
		step := slices.IndexFunc(st.Plan, func(s adminapi.Step) bool { return s.From == w.node })
		no, refused := errors.AsType[*refusal](err)
		switch {
		case refused && no.status < http.StatusInternalServerError:
			return err
		case err != nil && ctx.Err() == nil:
			left = err.Error()
		case err != nil:
		case step >= 0:
			left = pendingText(st.Plan, step)
			progress.show(st, left)
		case member < 0:
			return nil
		case !st.Members[member].Draining:
			return fmt.Errorf("%s is no longer being drained: the drain was cancelled, it was restarted with explicit roles, or a new node has its name", w.node)
		}
		if wake.Sleep(ctx, drainPoll) {
			continue
		}
		if errors.Is(ctx.Err(), context.Canceled) {
			return fmt.Errorf("interrupted: the drain of %s goes on; %s", w.node, left)
		}
		return fmt.Errorf("%s is not drained within %v, and the drain goes on: %s; `shardkv status` shows the plan", w.node, timeout, left)
	}
}

// pendingText describes a step of the drained node, or another if only its removal is left.
func pendingText(plan []adminapi.Step, at int) string {
	s := plan[at]
	if s.Kind == "remove" {
		s = plan[0]
	}
	if s.WaitsFor == "" {
		return "the next step is to " + s.Action
	}
	return fmt.Sprintf("the next step is to %s, but %s", s.Action, s.WaitsFor)
}

// status returns a status with a plan. If the node gives none, the next call asks another.
func (w *drainWatch) status(ctx context.Context) (st api.Status, err error) {
	_, err = w.client.get(ctx, "/v1/status", nil, answerTimeout, &st)
	if err == nil && len(st.Plan) > 0 && st.Plan[0].Kind == adminapi.Unknown {
		err = errors.New(st.Plan[0].Reason)
	} else if err == nil && w.cluster != "" && st.Cluster.ID != w.cluster { // as when nodes advertise a loopback address
		err = fmt.Errorf("%s belongs to another cluster", w.client.addr)
	}
	if err != nil {
		if len(w.others) > 0 { // The present address stays in turn: it may be the only one reachable from here.
			w.client.addr, w.others = w.others[0], append(w.others[1:], w.client.addr)
		}
		return st, err
	}
	if w.cluster == "" {
		w.cluster = st.Cluster.ID
		for _, m := range st.Members {
			if m.Alive && m.Node != w.node {
				w.others = append(w.others, m.HTTP)
			}
		}
	}
	return st, nil
}
