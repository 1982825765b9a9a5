//go:build chaos

package chaos

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// retransmitBound is how long after a fault TCP may take to send old bytes again. It doubles its
// pause each time, so that is about as long as the fault.
const retransmitBound = 10 * time.Second

// TestReplacedNodeRunsNothingOld takes a node away while clients write to it. They give up, set their
// keys at another node and delete them. The keys must stay deleted when the node returns.
func TestReplacedNodeRunsNothingOld(t *testing.T) {
	t.Parallel()
	s := newSmall(t, "", harness.Three(1))
	faults := map[string]func(*member) (takeAway, giveBack func() error){
		"paused":    func(m *member) (_, _ func() error) { return m.Pause, m.Resume },
		"unplugged": func(m *member) (_, _ func() error) { return s.unplug(m), s.plug(m) },
		// This is the pause of a whole virtual machine, whose kernel takes no packets either.
		"paused and unplugged": func(m *member) (_, _ func() error) {
			return func() error { return errors.Join(m.Pause(), s.unplug(m)()) }, func() error { return errors.Join(m.Resume(), s.plug(m)()) }
		},
	}
	// HAProxy comes first, since a node that has been a Sentinel master also closes connections for that reason.
	for _, way := range []string{"HAProxy", "Sentinel"} {
		for name, fault := range faults {
			t.Run(way+"/"+name, func(t *testing.T) {
				must(t, harness.Await(votersBound, s.whole))
				victim := s.leaderOf(t.Context(), 1)
				var find func() string
				if way == "HAProxy" {
					front := s.haproxy(t, victim)
					find = func() string { return front }
				} else {
					master := s.master(t, s.members[0])
					victim = s.members[slices.IndexFunc(s.members, func(m *member) bool { return m.view().Client == master })]
					find = func() string { return s.master(t, s.members[(victim.index+1)%len(s.members)]) }
				}
				takeAway, giveBack := fault(victim)
				deleteWhileAway(t, victim, find, takeAway, giveBack)
			})
		}
	}
}

func (s *small) unplug(m *member) func() error { return func() error { return s.net.Unplug(m.link) } }
func (s *small) plug(m *member) func() error   { return func() error { return s.net.Plug(m.link) } }

// deleteWhileAway uses find for the address of each new connection.
func deleteWhileAway(t *testing.T, victim *member, find func() string, takeAway, giveBack func() error) {
	var keys []string
	var conns []*harness.Client
	for i := range 20 {
		keys = append(keys, fmt.Sprint(t.Name(), i))
		conns = append(conns, &harness.Client{Addr: find(), Timeout: 2 * time.Second})
		defer conns[i].Close()
		must(t, harness.Await(cutBound, func(context.Context) error {
			_, _, err := conns[i].Do("GET", keys[i])
			return err
		}))
	}
	must(t, takeAway())
	var clients sync.WaitGroup
	for i, conn := range conns {
		clients.Go(func() {
			if _, outcome, _ := conn.Do("SET", keys[i], "old"); outcome != harness.Unknown {
				t.Errorf("client %d was not connected to the node that is away", i)
			}
			err := harness.Await(cutBound, func(context.Context) error {
				conn.Close()
				conn.Addr = find()
				return conn.Pipeline([]string{"SET", keys[i], "new"}, []string{"DEL", keys[i]})[1].Err
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	clients.Wait()
	must(t, giveBack())

	check := &harness.Client{Addr: victim.view().Client}
	defer check.Close()
	must(t, harness.Await(cutBound, func(context.Context) error {
		_, _, err := check.Do("SET", "back", "v")
		return err
	}))
	wait(t.Context(), retransmitBound)
	if back, _, err := check.Retry(cutBound, append([]string{"EXISTS"}, keys...)...); back != int64(0) {
		t.Errorf("%v of %d deleted keys are back (%v)", back, len(keys), err)
	}
}

// master returns the address that a node gives to Sentinel clients.
func (s *small) master(t *testing.T, sentinel *member) (addr string) {
	conn := &harness.Client{Addr: sentinel.view().Client}
	defer conn.Close()
	err := harness.Await(cutBound, func(context.Context) error {
		reply, _, err := conn.Do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
		parts, _ := reply.([]any)
		if len(parts) != 2 {
			return fmt.Errorf("no master: %v, %w", reply, err)
		}
		addr = fmt.Sprint(parts[0], ":", parts[1])
		return nil
	})
	if err != nil {
		t.Error(err)
	}
	return addr
}

// haproxy runs the file from deploy, and returns its address. It uses one node while that passes its check.
// It does not reset that node's sessions, which would discard most of what waits in them.
func (s *small) haproxy(t *testing.T, first *member) string {
	text, err := os.ReadFile("../../../deploy/haproxy.cfg")
	must(t, err)
	front, err := harness.FreeAddrs("127.0.0.1", 1)
	must(t, err)
	config, _, _ := strings.Cut(strings.Replace(string(text), "127.0.0.1:6379", front[0], 1), "server host-a")
	config = strings.Replace(config, "on-marked-down shutdown-sessions", "", 1)
	for _, m := range s.members {
		_, checkPort, _ := net.SplitHostPort(m.view().HTTP)
		config += fmt.Sprintf("server %s %s port %s", m.Name, m.view().Client, checkPort)
		if m != first {
			config += " backup"
		}
		config += "\n"
	}
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	must(t, os.WriteFile(file, []byte(config), 0o644))
	proxy, err := harness.RunBinary("haproxy", file+".log", "-db", "-f", file)
	must(t, err)
	t.Cleanup(func() { _, _ = proxy.End(syscall.SIGKILL) })
	return front[0]
}
