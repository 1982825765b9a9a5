//go:build chaos

package chaos

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/chaos/load"
	"shardkv/internal/tooling/chaos/plan"
	"shardkv/internal/tooling/harness"
)

// ledBound is how long clients may be led to a node that cannot serve.
const ledBound = 40 * time.Second

// ledTo returns the nodes that a load balancer uses, and those that the sentinels name.
func (w *world) ledTo(ctx context.Context) (list []load.Target) {
	for _, m := range w.members {
		if !m.usable() {
			continue
		}
		if isReady(ctx, m.view()) {
			list = append(list, load.Target{Name: m.Name, Addr: m.view().Client})
		}
		sentinel := harness.Client{Addr: m.view().Client}
		reply, _, _ := sentinel.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
		sentinel.Close()
		if addr, ok := reply.([]any); ok && len(addr) == 2 {
			list = append(list, load.Target{Name: "master by " + m.Name, Addr: net.JoinHostPort(fmt.Sprint(addr[0]), fmt.Sprint(addr[1]))})
		}
	}
	return list
}

func isReady(ctx context.Context, n *harness.Node) bool {
	conn, err := harness.Dial(n.HTTP, time.Second)
	if err != nil || ctx.Err() != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	fmt.Fprintf(conn, "GET /readyz?scope=client HTTP/1.0\r\nHost: %s\r\n\r\n", n.HTTP)
	head := make([]byte, 12)
	_, _ = conn.Read(head)
	return strings.HasSuffix(string(head), fmt.Sprint(http.StatusOK))
}

// follow keeps w.led up to date, for the clients that follow Sentinel and readiness.
func (w *world) follow(ctx context.Context) {
	for wait(ctx, time.Second) {
		w.led.Store(new(w.ledTo(ctx)))
	}
}

// followedTargets is targets, and those to which clients are led.
func (w *world) followedTargets() []load.Target {
	if led := w.led.Load(); led != nil {
		return append(w.targets(), *led...)
	}
	return w.targets()
}

// awaitLed waits until Sentinel and readiness lead to some nodes, each of which serves every shard.
// It returns nil if the run ends first.
func (n *nemesis) awaitLed(ctx context.Context) error {
	var probes [][]string
	for i, covered := 0, map[shard.ID]bool{}; len(covered) < shards; i++ {
		key := fmt.Sprint("absent", i)
		if s := shard.Of([]byte(key), shards); !covered[s] {
			covered[s] = true
			probes = append(probes, []string{"DEL", key})
		}
	}
	return harness.Await(ledBound, func(context.Context) (err error) {
		targets, masters := n.w.ledTo(ctx), 0
		tried := map[string]bool{}
		for _, target := range targets {
			if strings.HasPrefix(target.Name, "master") {
				masters++
			}
			if err == nil && !tried[target.Addr] {
				tried[target.Addr] = true
				err = serves(target, probes)
			}
		}
		switch {
		case ctx.Err() != nil:
			return nil
		case masters == 0 || masters == len(targets):
			return fmt.Errorf("clients are led only to %v", targets)
		}
		return err
	})
}

func serves(target load.Target, probes [][]string) error {
	conn := harness.Client{Addr: target.Addr}
	defer conn.Close()
	for _, r := range conn.Pipeline(probes...) {
		if r.Err != nil {
			return fmt.Errorf("clients are led to %s at %s: %w", target.Name, target.Addr, r.Err)
		}
	}
	return nil
}

// brokenLink drops what one node sends to one other, until clients are led to nodes that serve.
func (n *nemesis) brokenLink(ctx context.Context, s plan.Step) (bool, error) {
	if !n.takeAll(ctx) {
		return false, nil
	}
	defer n.giveAll()
	from, to := n.w.members[s.Node], n.w.members[s.Other]
	n.w.note("%s %s to %s", s.Kind, from.Name, to.Name)
	err := n.w.net.Cut(from.link, to.link)
	wait(ctx, s.For)
	err = errors.Join(err, n.awaitLed(ctx), n.w.net.Heal())
	n.w.note("%s is over", s.Kind)
	return true, err
}

// takeAll grants a fault that has the processes and the network to itself, so that service is owed
// during it. giveAll must follow.
func (n *nemesis) takeAll(ctx context.Context) bool {
	if !n.env.take(ctx, n.w, network) {
		return false
	}
	if !n.env.take(ctx, n.w, whole, n.w.members...) {
		n.env.give(network)
		return false
	}
	return true
}

func (n *nemesis) giveAll() {
	n.env.give(whole, n.w.members...)
	n.env.give(network)
}
