//go:build chaos

package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"shardkv/internal/tooling/chaos/netns"
	"shardkv/internal/tooling/chaos/plan"
	"shardkv/internal/tooling/harness"
)

const (
	outage, betweenOutages = 3 * time.Second, 9 * time.Second
	// A starved process runs as it would under a quota of a tenth of the time.
	starvedRun, starvedStop = 10 * time.Millisecond, 90 * time.Millisecond
)

// halfAlive makes one host half alive, with no other fault of processes or links. From the time
// recover on, clients of the other hosts must get no error.
func (n *nemesis) halfAlive(ctx context.Context, s plan.Step) (bool, error) {
	if !n.takeAll(ctx) {
		return false, nil
	}
	defer n.giveAll()
	leader := n.w.leaderOf(ctx, s.Group)
	if leader == nil {
		return false, nil
	}
	harm, sick := n.starve, leader
	switch s.Kind {
	case plan.Unread: // A follower has most to log when it must take over.
		sick = except(n.w.of(s.Group), leader)[s.Arg%2]
		harm = func(ctx context.Context, m *member) error { return n.leaveLogUnread(ctx, m, leader) }
	case plan.LargeLoss:
		harm = func(ctx context.Context, m *member) error { return n.loseLarge(ctx, m, s.Arg) }
	case plan.Outages:
		harm = n.keepCutting
	}
	n.w.note("%s %s for %.2fs", s.Kind, sick.Name, s.For.Seconds())
	harming, stop := context.WithCancel(ctx)
	harmed := make(chan error)
	go func() { harmed <- harm(harming, sick) }()
	var err error
	if wait(ctx, recover) {
		err = n.serveBystanders(ctx, except(n.w.members, sick), s.For-recover)
	}
	stop()
	err = errors.Join(err, <-harmed)
	n.w.note("%s %s is over", s.Kind, sick.Name)
	return true, err
}

func except(members []*member, m *member) []*member {
	return slices.DeleteFunc(slices.Clone(members), func(other *member) bool { return other == m })
}

// serveBystanders has a client at each of the nodes that run, and returns their errors.
func (n *nemesis) serveBystanders(ctx context.Context, members []*member, length time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, length)
	defer cancel()
	errs := make([]error, len(members))
	var clients sync.WaitGroup
	for i, m := range members {
		if m.usable() {
			clients.Go(func() { errs[i] = n.bystander(ctx, m) })
		}
	}
	clients.Wait()
	return errors.Join(errs...)
}

// bystander reads and writes values of several packets, until ctx ends or a command fails. It leaves no key behind.
func (n *nemesis) bystander(ctx context.Context, m *member) error {
	value := strings.Repeat("x", 5000)
	mset, del := []string{"MSET"}, []string{"DEL"}
	var commands [][]string
	for i := range 8 {
		key := fmt.Sprint(i, ".bystander.", m.Name)
		commands = append(commands, []string{"SET", key, value}, []string{"GET", key})
		mset = append(mset, key, value)
		del = append(del, key)
	}
	commands = append(commands, mset, del)
	rounds := 0
	for ; wait(ctx, poll); rounds++ {
		if err := doEach(m, commands); err != nil {
			return errors.Join(err, doEach(m, [][]string{del}))
		}
	}
	n.w.note("a bystander at %s had no error in %d commands", m.Name, rounds*len(commands))
	return nil
}

func doEach(m *member, commands [][]string) error {
	conn := harness.Client{Addr: m.view().Client}
	defer conn.Close()
	for _, command := range commands {
		if _, _, err := conn.Do(command...); err != nil {
			return fmt.Errorf("a bystander's %s at %s: %w", command[0], m.Name, err)
		}
	}
	return nil
}

// leaveLogUnread restarts a node with a full pipe for its log, and kills another, until ctx ends.
// The node must then obey SIGTERM.
func (n *nemesis) leaveLogUnread(ctx context.Context, m, killed *member) error {
	path := m.Log + ".pipe"
	pipe, err := fullPipe(path)
	if err != nil {
		return err
	}
	defer pipe.Close()
	defer os.Remove(path)
	err = m.down()
	under := m.under
	m.under = append(slices.Clip(under), "sh", "-c", `exec "$@" >"$0" 2>&1`, path)
	err = errors.Join(err, m.up())
	m.under = under
	if !n.answers(context.WithoutCancel(ctx), m) {
		n.w.note("%s is slow to start", m.Name)
	}
	err = errors.Join(err, killed.down())
	<-ctx.Done()
	return errors.Join(err, killed.up(), n.orderly(m))
}

// fullPipe returns the reading end of a named pipe that takes no further byte.
func fullPipe(path string) (io.Closer, error) {
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		return nil, err
	}
	pipe, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	err = pipe.SetWriteDeadline(time.Now().Add(poll))
	for err == nil {
		_, err = pipe.Write(make([]byte, 4096))
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, errors.Join(err, pipe.Close())
	}
	return pipe, nil
}

// loseLarge drops a node's large packets until ctx ends: those that leave, those that arrive, or both.
func (n *nemesis) loseLarge(ctx context.Context, m *member, choice uint64) error {
	out, in := choice%3 != 0, choice%3 != 1
	n.w.note("large packets are lost: outgoing %v, incoming %v", out, in)
	err := n.w.net.LoseLarge(m.link, out, in)
	<-ctx.Done()
	return errors.Join(err, n.w.net.Heal())
}

// keepCutting cuts a node off from the others again and again, until ctx ends.
func (n *nemesis) keepCutting(ctx context.Context, m *member) (err error) {
	var links []*netns.Node
	for _, other := range n.w.members {
		links = append(links, other.link)
	}
	for more := true; more && err == nil; more = wait(ctx, betweenOutages) {
		err = n.w.net.Part([]*netns.Node{m.link}, links)
		wait(ctx, outage)
		err = errors.Join(err, n.w.net.Heal())
	}
	return err
}

// starve takes most of a node's processor time, until ctx ends.
func (n *nemesis) starve(ctx context.Context, m *member) (err error) {
	for err == nil && wait(ctx, starvedRun) {
		err = m.Signal(syscall.SIGSTOP)
		wait(ctx, starvedStop)
		err = errors.Join(err, m.Signal(syscall.SIGCONT))
	}
	return err
}
