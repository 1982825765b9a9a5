//go:build redis

package differential

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// site is a tiny cluster with its `backup follow`.
type site struct {
	tinyCluster
	followLog    string
	killFollower chan struct{}
}

func startSite(t *testing.T, program, name string, replicas int, specs ...harness.Spec) *site {
	for i := range specs {
		specs[i].Bin = program
		specs[i].Extra = tinySettings
	}
	root := filepath.Join(t.ArtifactDir(), name)
	check(t, os.Mkdir(root, 0o755))
	c, err := harness.New(root, harness.Settings{Name: name, Shards: tinyShards, CtrlerReplicas: replicas, GroupReplicas: replicas}, specs...)
	check(t, err)
	s := &site{tinyCluster{c, c.Nodes[0]}, filepath.Join(root, "follow.log"), make(chan struct{}, 1)}
	t.Cleanup(func() {
		if t.Failed() {
			c.Logs(t.Output(), 10)
			text, _ := os.ReadFile(s.followLog)
			t.Logf("follow at %s:\n%s", name, text[max(0, len(text)-4000):])
		}
		check(t, c.Close())
	})
	check(t, c.Start())
	s.awaitVoters(t)
	return s
}

// keepFollowing restarts `backup follow` whenever it ends, as its service does.
// It keeps points so briefly that full copies and pruning are frequent.
func (s *site) keepFollowing(t *testing.T, dest string) {
	inBackground(t.Context(), t, func() error {
		p, err := harness.RunBinary(s.gateway.Bin, s.followLog, "--addr", s.gateway.HTTP, "backup", "follow", dest, "--every", "1s", "--keep", "40s")
		if err != nil {
			return err
		}
		select {
		case <-p.Exited():
		case <-s.killFollower:
		case <-t.Context().Done():
		}
		_, err = p.End(syscall.SIGKILL)
		<-time.After(300 * time.Millisecond)
		return err
	})
}

// injectFault leaves all nodes running.
func (s *site) injectFault(random *rand.Rand) (name string, err error) {
	switch random.IntN(4) {
	case 0:
		n := s.Nodes[random.IntN(len(s.Nodes))]
		if err := n.Kill(); err != nil {
			return "", err
		}
		return "a kill of " + n.Name, n.Start()
	case 1:
		_ = s.moveShard(random) // It is refused while the ctrler is down.
		return "a move", nil
	}
	select {
	case s.killFollower <- struct{}{}:
	default:
	}
	return "a kill of follow", nil
}

// repeatUntilStopped runs each step again and again, in a goroutine of its own.
func repeatUntilStopped(t *testing.T, steps ...func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for _, step := range steps {
		running.Go(func() {
			for ctx.Err() == nil {
				step(ctx)
			}
		})
	}
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// insist kills a command of the standby a few times, and then repeats it until it succeeds.
func (s *site) insist(t *testing.T, random *rand.Rand, args ...string) {
	t.Helper()
	args = append([]string{"standby"}, args...)
	for range random.IntN(4) {
		s.gateway.CLI(time.Duration(20<<random.IntN(6)+random.IntN(100))*time.Millisecond, args...)
	}
	start := time.Now()
	refusals := map[string]bool{}
	check(t, harness.Await(tinyTimeout, func(context.Context) error {
		err := s.run(args...)
		if err != nil && !refusals[err.Error()] {
			refusals[err.Error()] = true
			t.Log(strings.TrimSpace(err.Error()))
		}
		return err
	}))
	t.Logf("%s at %s took %v", args[1], s.Name, time.Since(start).Round(time.Millisecond))
}

// awaitPoint waits until a standby has a point that was taken after the call.
func (s *site) awaitPoint(t *testing.T) {
	t.Helper()
	now := time.Now()
	check(t, harness.Await(tinyTimeout, func(ctx context.Context) error {
		status, err := s.gateway.Status(ctx)
		if err != nil || status.Standby == nil {
			return fmt.Errorf("%s is no standby: %v", s.Name, err)
		}
		if point, _ := time.Parse(time.RFC3339, status.Standby.Point); !point.After(now) {
			return fmt.Errorf("%s is at %+v", s.Name, status.Standby)
		}
		return nil
	}))
}

// contents adds what Redis would answer differently: the times in streams, those of fields, and the functions.
// It fails unless each key is consistent in itself.
func (s *site) contents(t *testing.T) string {
	t.Helper()
	s.awaitVoters(t)
	ask := dial(t, 2, "tcp", s.gateway.Client)
	client := &harness.Client{Addr: s.gateway.Client}
	defer client.Close()
	var text strings.Builder
	fmt.Fprintln(&text, contents(ask), ask(plain("FUNCTION", "LIST", "WITHCODE")))
	for _, db := range mixedDatabases {
		ask(plain("SELECT", db))
		for _, key := range keysOf(ask) {
			check(t, checkKey(client, db, key))
			fmt.Fprintln(&text, key, ask(plain("EVAL_RO", timesScript, "1", key)))
		}
	}
	return text.String()
}

const timesScript = `local key = KEYS[1]
local kind = redis.call('TYPE', key).ok
if kind == 'stream' then return redis.call('XINFO', 'STREAM', key, 'FULL', 'COUNT', 0) end
if kind ~= 'hash' then return 0 end
local fields = redis.call('HKEYS', key)
table.sort(fields)
return redis.call('HPEXPIRETIME', key, 'FIELDS', #fields, unpack(fields))`
