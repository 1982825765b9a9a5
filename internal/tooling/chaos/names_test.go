//go:build chaos

package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"shardkv/internal/tooling/chaos/plan"
)

// hostsCache is how long a Go program keeps what it has read of /etc/hosts.
const hostsCache = 5 * time.Second

// nameService is the /etc/hosts of all nodes, whose peer ports are advertised by name.
type nameService struct {
	w    *world
	mu   sync.Mutex
	down bool
}

// useNames must precede the start of the nodes. Their resolver knows only the world's file,
// and no name server but their own loopback address, where none listens.
func (w *world) useNames() error {
	w.names = &nameService{w: w}
	const bind = `mount --bind "$0/hosts" /etc/hosts && mount --bind "$0/resolv.conf" /etc/resolv.conf && exec "$@"`
	for _, m := range w.members {
		m.Extra += fmt.Sprintf("[advertise]\npeer = \"%s.test:7380\"\n", m.Name)
		m.under = []string{"sh", "-c", bind, w.root}
	}
	return errors.Join(os.WriteFile(filepath.Join(w.root, "resolv.conf"), []byte("nameserver 127.0.0.1\n"), 0o644), w.names.publish())
}

// publish writes the present addresses, or none. It does nothing in a world without names.
func (s *nameService) publish() error {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var hosts []byte
	for _, m := range s.w.members {
		if !s.down {
			hosts = fmt.Appendf(hosts, "%s %s.test\n", m.link.Addr(), m.Name)
		}
	}
	return os.WriteFile(filepath.Join(s.w.root, "hosts"), hosts, 0o644)
}

func (s *nameService) setDown(down bool) error {
	s.mu.Lock()
	s.down = down
	s.mu.Unlock()
	return s.publish()
}

// noNames kills the leader of a group while no name resolves. The others must elect one.
func (n *nemesis) noNames(ctx context.Context, s plan.Step) (bool, error) {
	w := n.w
	if w.names == nil || !n.takeAll(ctx) {
		return false, nil
	}
	defer n.giveAll()
	if n.awaitLed(ctx) != nil { // a node that has just started knows no addresses
		return false, nil
	}
	err := w.names.setDown(true)
	wait(ctx, hostsCache)
	victim := w.leaderOf(ctx, s.Group)
	if victim == nil {
		return false, errors.Join(err, w.names.setDown(false))
	}
	w.note("%s, and %s dies", s.Kind, victim.Name)
	err = errors.Join(err, victim.down(), n.awaitLed(ctx), w.names.setDown(false), victim.up())
	w.note("%s is over", s.Kind)
	return true, err
}
