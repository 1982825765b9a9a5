//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// lateTimeout is the client.timeout of the node whose calls are held back.
const lateTimeout = 2 * time.Second

// latePassword lets clients change users.
const latePassword = "late-secret"

// Each request that changes state is held back between two nodes until its client has given up.
// It is repeated at another node and undone. Then it arrives, and must be dropped.
func TestLateRequests(t *testing.T) {
	t.Parallel()
	t.Run("complete", wantRowForEveryRequest)
	twoGroups := []harness.Spec{{Name: "a", Ctrler: true, Groups: []int{1}}, {Name: "b", Groups: []int{2}}}
	automatic := harness.Automatic(2)
	automatic[1].Ctrler = false
	for _, c := range []struct {
		name     string
		replicas int
		specs    []harness.Spec
		rows     []lateRequest
	}{
		{"data", 1, twoGroups, lateData},
		{"settings", 1, twoGroups, lateSettings},
		{"plans", 1, automatic, latePlans},
		{"losses", 3, harness.Three(1), lateLosses},
		{"leaves", 3, harness.Three(1), lateLeaves},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w := newLateWorld(t, c.replicas, c.specs)
			if c.name == "leaves" { // only a voter that does not lead has to ask
				leaders := []*harness.Node{leader(t, w.cluster, 0), leader(t, w.cluster, 1)}
				w.sender = w.cluster.Nodes[slices.IndexFunc(w.cluster.Nodes, func(n *harness.Node) bool { return !slices.Contains(leaders, n) })]
			}
			for _, row := range c.rows {
				if !t.Run(row.request, func(t *testing.T) { w.try(t, row) }) {
					return // later rows build on this one
				}
			}
		})
	}
}

type lateWorld struct {
	cluster       *harness.Cluster
	holder        callHolder
	sender, other *harness.Node
	words         map[string]string // that scripts replace
}

func newLateWorld(t *testing.T, replicas int, specs []harness.Spec) *lateWorld {
	c := newCluster(t, harness.Settings{Shards: 2, CtrlerReplicas: replicas, GroupReplicas: replicas, Password: latePassword}, specs...)
	gateway, err := c.Add(harness.Spec{Name: "gateway", Env: []string{"SHARDKV_CLIENT_TIMEOUT=" + lateTimeout.String()}})
	must(t, err)
	w := &lateWorld{cluster: c, sender: gateway, other: c.Nodes[0], words: map[string]string{"DIR": filepath.Join(t.TempDir(), "backup")}}
	w.holder.held = map[callID][]byte{}
	for _, n := range c.Nodes {
		n.Extra += fmt.Sprintf("[advertise]\npeer = %q\n", w.holder.listen(t, n.Peer))
	}
	must(t, c.Start())
	must(t, harness.Await(leaderBound, func(ctx context.Context) error {
		s, err := gateway.Status(ctx)
		if len(s.Members) < len(c.Nodes) || slices.ContainsFunc(s.Groups, func(g api.Group) bool { return !g.InConfig }) {
			return errors.New("not all nodes and groups have joined")
		}
		return err
	}))
	must(t, c.AwaitServing(leaderBound))
	return w
}

func (w *lateWorld) try(t *testing.T, row lateRequest) {
	elsewhere := func(script string) string {
		t.Helper()
		out, err := w.run(t.Context(), w.other, script)
		must(t, err)
		return out
	}
	elsewhere(row.before)
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	clients.Go(func() {
		for row.beside != "" && ctx.Err() == nil {
			_, _ = w.run(ctx, w.other, row.beside) // its own outcome is not the subject
		}
	})

	w.giveUp(t, row)
	if row.undo != "" {
		elsewhere(row.request)
		done := elsewhere(row.observe)
		elsewhere(row.undo)
		if elsewhere(row.observe) == done {
			t.Fatalf("%s shows %s both before and after the undoing", row.observe, done)
		}
	}
	undone := elsewhere(row.observe)
	w.holder.release(t)
	answers := w.awaitHolder(t, false)
	if now := elsewhere(row.observe); now != undone {
		t.Errorf("%s showed %s, and after the late call %s", row.observe, undone, now)
	}
	for _, status := range answers {
		if status != statusExpired {
			t.Errorf("a late call was served, with status %d", status)
		}
	}
}

// giveUp sends a request whose call is held back. A Redis client waits for its error. The
// command line would wait for up to a minute, so it is interrupted.
func (w *lateWorld) giveUp(t *testing.T, row lateRequest) {
	conn := &harness.Client{Addr: w.sender.Client}
	defer conn.Close()
	w.holder.choose(w.senderID(t), row.kind, row.text)
	defer w.holder.choose("", 0, "")
	ctx, interrupt := context.WithCancel(t.Context())
	var client sync.WaitGroup
	defer client.Wait()
	defer interrupt()
	client.Go(func() {
		out, err := w.runOn(ctx, w.sender, conn, row.request)
		t.Log(out, err)
		if strings.Contains(fmt.Sprint(err), context.DeadlineExceeded.Error()) {
			t.Error("the error is not worded for a user")
		}
	})
	w.awaitHolder(t, true)
	if strings.HasPrefix(row.request, "$") {
		interrupt()
		client.Wait()
		<-time.After(max(lateTimeout, row.timeout) + sameExpiry) // The fence that the interruption causes may be held too.
	}
}

func (w *lateWorld) senderID(t *testing.T) string {
	s, err := w.sender.Status(t.Context())
	must(t, err)
	for _, m := range s.Members {
		if m.Node == w.sender.Name {
			return m.ID
		}
	}
	t.Fatalf("%s is no member", w.sender.Name)
	return ""
}

func (w *lateWorld) awaitHolder(t *testing.T, holding bool) (answers []byte) {
	t.Helper()
	must(t, harness.Await(leaderBound, func(context.Context) error {
		var held int
		if held, answers = w.holder.state(); held > 0 != holding {
			return fmt.Errorf("%d calls are held", held)
		}
		return nil
	}))
	return answers
}

// run executes a script at a node, and returns the last output. Its steps are separated by "; ". A step
// is "$" and a command line, "stop" and a node, "paused", or a Redis command with "·" for a space in an argument.
func (w *lateWorld) run(ctx context.Context, n *harness.Node, script string) (out string, err error) {
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	return w.runOn(ctx, n, conn, script)
}

func (w *lateWorld) runOn(ctx context.Context, n *harness.Node, conn *harness.Client, script string) (out string, err error) {
	for step := range strings.SplitSeq("AUTH "+latePassword+"; "+script, "; ") {
		args := strings.Split(step, " ")
		for i, arg := range args {
			args[i] = cmp.Or(w.words[arg], strings.ReplaceAll(arg, "·", " "))
		}
		switch args[0] {
		case "":
		case "stop":
			_, err = w.cluster.Node(args[1]).Stop()
		case "paused":
			s, failure := n.Status(ctx)
			out, err = fmt.Sprint(s.RebalancePaused), failure
		case "$":
			bin, _ := harness.Binary() // the nodes run it
			cmd := exec.CommandContext(ctx, bin, append(args[1:], "--addr", n.HTTP)...)
			cmd.Env = append(os.Environ(), "SHARDKV_PASSWORD="+latePassword)
			text, failure := cmd.CombinedOutput()
			out, err = string(text), failure
		default:
			reply, _, failure := conn.Do(args...)
			out, err = fmt.Sprint(reply), failure
		}
		if err != nil {
			return "", fmt.Errorf("%s: %w: %s", step, err, out)
		}
		if step == "FUNCTION DUMP" {
			w.words["DUMPED"] = out
		}
	}
	return out, nil
}
