package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/base/wake"

	ucli "github.com/urfave/cli/v3"
)

// permitPoll is a variable so that tests need not wait.
var permitPoll = time.Second

// notPermitted is the refusal of a permit, which has an exit status of its own.
type notPermitted adminapi.Stop

func (e *notPermitted) Error() string { return e.Node + " may not stop: " + e.Reason }

func (c *command) nodeOKToStop() *ucli.Command {
	return &ucli.Command{
		Name:      "ok-to-stop",
		Usage:     "get a permit to stop a node; exit with status 3 if a group or the ctrler would lose its majority",
		ArgsUsage: "NAME",
		Flags: []ucli.Flag{
			&ucli.BoolFlag{Name: "wait", Usage: "return once the node may stop"},
			&ucli.DurationFlag{Name: "timeout", Usage: "how long --wait waits", Value: time.Hour},
		},
		Before: arity(1, 1),
		Action: c.okToStop,
	}
}

func (c *command) okToStop(ctx context.Context, cmd *ucli.Command) error {
	timeout, err := waitTimeout(cmd, "node ok-to-stop")
	if err != nil {
		return err
	}
	cl, raw, err := globalFlags(ctx, cmd)
	if err != nil {
		return err
	}
	waiting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answer, err := cl.askPermit(ctx, cmd.Args().First())
	if err != nil {
		return err
	}
	log := changeLog{out: c.stderr}
	for !answer.OK && !answer.Permanent && cmd.Bool("wait") {
		log.say("waiting: " + answer.Reason)
		if !wake.Sleep(waiting, permitPoll) {
			break
		}
		// The node that was asked may be the one that restarts meanwhile.
		next, err := askAnyNode(ctx, cmd, answer.Node)
		if err != nil {
			next = adminapi.Stop{Node: answer.Node, Reason: err.Error()}
		}
		answer = next
	}
	c.warn(answer.Warnings)
	switch {
	case raw:
		err = c.printJSON(answer)
	case answer.Permit:
		err = c.print(answer.Node + " may stop, and holds a permit until it has restarted and votes again, or for ten minutes\n")
	case answer.OK:
		err = c.print(answer.Node + " may stop\n")
	}
	if !answer.OK {
		return (*notPermitted)(&answer)
	}
	return err
}

func askAnyNode(ctx context.Context, cmd *ucli.Command, name string) (adminapi.Stop, error) {
	cl, err := newClient(ctx, cmd)
	if err != nil {
		return adminapi.Stop{}, err
	}
	defer cl.http.CloseIdleConnections()
	return cl.askPermit(ctx, name)
}

func (c *client) askPermit(ctx context.Context, name string) (answer adminapi.Stop, err error) {
	_, err = c.do(ctx, http.MethodPost, "/v1/node/ok-to-stop", nil, adminapi.StopRequest{Node: name}, 2*answerTimeout, &answer)
	return answer, err
}

// changeLog prints a line unless it repeats the last.
type changeLog struct {
	out  io.Writer
	last string
}

func (l *changeLog) say(line string) {
	if line != l.last {
		fmt.Fprintln(l.out, oneLine(line))
	}
	l.last = line
}
