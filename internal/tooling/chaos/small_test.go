//go:build chaos

package chaos

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/chaos/history"
	"shardkv/internal/tooling/chaos/load"
	"shardkv/internal/tooling/harness"
)

// small is a cluster for one scenario: what it needs and no more, so that many
// fit into a short run.
type small struct {
	t *testing.T
	*world
	load *load.Load
	stop func() // the clients, once
}

// newSmall brings the nodes up, all of them running bin ("": the product as it
// is shipped).
func newSmall(t *testing.T, bin string, specs []harness.Spec) *small {
	t.Helper()
	for i := range specs {
		specs[i].Bin = bin
	}
	s := &small{t: t, world: newWorld(t, specs), stop: func() {}}
	for _, m := range s.members {
		must(t, m.up())
	}
	must(t, harness.Await(formBound, s.joined))
	return s
}

// joined returns nil if all groups are in the config and serve.
func (s *small) joined(ctx context.Context) error {
	st, err := s.status(ctx)
	if err != nil {
		return err
	}
	in := map[int]bool{}
	for _, g := range st.Groups {
		in[int(g.GID)] = g.InConfig
	}
	for _, m := range s.members {
		for _, gid := range m.Groups {
			if !in[gid] {
				return fmt.Errorf("group %d has not joined", gid)
			}
		}
	}
	return s.serving(ctx)
}

// work sets n clients to work at some of the nodes; the name begins those of the
// keys that are written more than once.
func (s *small) work(name string, n int, seed uint64, members ...*member) {
	s.load = load.StartNamed(name, n, seed, func() (list []load.Target) {
		for _, m := range members {
			list = append(list, load.Target{Name: m.Name, Addr: m.view().Client})
		}
		return list
	})
	s.stop = sync.OnceFunc(s.load.Stop)
	s.t.Cleanup(s.stop)
}

// verdict waits until every replica is a live voter, stops the clients and wants
// legal histories, equal replicas and no crash in any log. It returns what the
// logs say has happened.
func (s *small) verdict() (happened map[string]int) {
	s.t.Helper()
	must(s.t, harness.Await(votersBound, s.whole))
	s.stop()
	ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Minute)
	defer cancel()
	j := s.load.Judge(ctx, history.Options{Dir: s.root})
	for _, fault := range j.Faults {
		s.t.Error(fault)
	}
	ok, refused, unknown := s.load.Count()
	s.note("%d operations done, %d refused, %d unknown; %v", ok, refused, unknown, j.Report)
	if v := j.Report.Verdict(); v != history.Legal || ok == 0 {
		s.t.Errorf("the history of %d operations is %v", ok, v)
		must(s.t, s.keep(s.load))
	}
	must(s.t, harness.Await(votersBound, s.equal))
	happened, faults := s.logs()
	for _, f := range faults {
		s.t.Error(f)
	}
	return happened
}

// whole returns nil if all nodes serve and are live voters wherever they should.
func (s *small) whole(ctx context.Context) error {
	if err := s.serving(ctx); err != nil {
		return err
	}
	return s.voters(ctx)
}

// equal returns nil if all replicas hold the same.
func (s *small) equal(context.Context) error {
	out, errs, status := s.members[0].view().CLI(90*time.Second, "verify")
	if status != 0 {
		return fmt.Errorf("verify: exit status %d: %s%s", status, errs, out)
	}
	return nil
}

// writes returns nil once a write through the node succeeds, and a read.
func (s *small) writes(m *member) func(context.Context) error {
	return func(context.Context) error {
		conn := &harness.Client{Addr: m.view().Client}
		defer conn.Close()
		if _, _, err := conn.Do("SET", "written", m.Name); err != nil {
			return fmt.Errorf("a write through %s: %w", m.Name, err)
		}
		if _, _, err := conn.Do("GET", "written"); err != nil {
			return fmt.Errorf("a read through %s: %w", m.Name, err)
		}
		return nil
	}
}

// ballast is large values of one shard that do not compress.
type ballast struct {
	tag  string // makes the shard
	seed uint64
	n    int
}

const (
	ballastBytes = 256 << 10        // of one value
	ballastBound = 60 * time.Second // for one to be written
)

// ballastOf is so many bytes.
func ballastOf(tag string, seed uint64, bytes int) ballast {
	return ballast{tag, seed, (bytes + ballastBytes - 1) / ballastBytes}
}

// bytes is how large the values are together.
func (b ballast) bytes() int64 { return int64(b.n) * ballastBytes }

// shard is where all of it lies.
func (b ballast) shard() int { return int(shard.Of([]byte(b.key(0)), shards)) }

func (b ballast) key(i int) string { return fmt.Sprintf("{%s}%d", b.tag, i) }

func (b ballast) value(i int) string {
	rnd, text := rand.New(rand.NewPCG(b.seed, uint64(i))), make([]byte, 0, ballastBytes)
	for len(text) < ballastBytes {
		text = append(text, byte(rnd.Uint32()))
	}
	return string(text)
}

// write stores it through the nodes in turn, several values at a time.
func (b ballast) write(members []*member) error {
	const writers = 4
	errs := make([]error, writers)
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			conn := &harness.Client{Addr: members[w%len(members)].view().Client}
			defer conn.Close()
			for i := w; i < b.n && errs[w] == nil; i += writers {
				errs[w] = harness.Await(ballastBound, func(context.Context) error {
					_, _, err := conn.Do("SET", b.key(i), b.value(i)) // twice does no harm
					return err
				})
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// there returns nil if all of it is there, as it was written.
func (b ballast) there(m *member) error {
	conn := &harness.Client{Addr: m.view().Client}
	defer conn.Close()
	for i := range b.n {
		reply, _, err := conn.Retry(load.LastReadBound, "GET", b.key(i))
		if text, _ := reply.(string); text != b.value(i) {
			return fmt.Errorf("%s through %s is %d bytes that begin with %s: %w", b.key(i), m.Name, len(text), hex.EncodeToString([]byte(text[:min(8, len(text))])), err)
		}
	}
	return nil
}

// anew counts the replicas that were made anew in the logs, by node.
func (s *small) anew() (text string) {
	for _, m := range s.members {
		if n := strings.Count(m.LogTail(1<<20), "replica is made anew from its peers"); n > 0 {
			text += fmt.Sprintf(" %s %d", m.Name, n)
		}
	}
	return text
}
