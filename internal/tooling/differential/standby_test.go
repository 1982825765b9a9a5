//go:build redis

package differential

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/tooling/tiny"
)

// longestTTL is that of testdata/tiny/standby.txt.
const longestTTL = 2 * time.Second

// TestTinyStandby switches between two clusters of different sizes, under generated commands and faults at both.
// With tiny thresholds, most changes travel as patches.
func TestTinyStandby(t *testing.T) {
	program, err := tiny.Build(t.TempDir())
	check(t, err)
	seed := envNumber(t, "SHARDKV_SEED", 0)
	d := &drill{dest: filepath.Join(t.ArtifactDir(), "points"), random: rand.New(rand.NewPCG(seed, 0))}
	d.primary = startSite(t, program, "east", 3, harness.Three(1, 2)...)
	d.standby = startSite(t, program, "west", 1, harness.Spec{Name: "x", Ctrler: true, Groups: []int{1}}, harness.Spec{Name: "y", Groups: []int{2}})
	d.readGrammars(t)
	check(t, d.standby.run("standby", "demote"))
	d.primary.keepFollowing(t, d.dest)
	d.standby.keepFollowing(t, d.dest)
	d.standby.awaitPoint(t)
	for round := 0; round < testsize.Pick(3, 33) && !t.Failed(); round++ {
		if round%3 == 1 {
			t.Run(fmt.Sprint("forced", round), d.forcePromotion)
		} else {
			t.Run(fmt.Sprint("planned", round), d.switchOver)
		}
	}
}

type drill struct {
	primary, standby *site
	dest             string
	random           *rand.Rand
	mixed, timed     grammar
	others           []grammar
}

func (d *drill) readGrammars(t *testing.T) {
	d.mixed = readGrammar(t, mixedGrammar)
	d.timed = readGrammar(t, "testdata/tiny/standby.txt")
	maps.Copy(d.timed.words, d.mixed.words)
	for _, name := range []string{"bits", "expiry", "fields.redis8", "geo", "list", "references.redis8", "stream", "zset"} {
		d.others = append(d.others, readGrammar(t, "testdata/"+name+".txt"))
	}
}

// fork returns a source for another goroutine.
func (d *drill) fork() *rand.Rand { return rand.New(rand.NewPCG(d.random.Uint64(), 0)) }

// switchOver fails unless the promoted standby has what the primary had.
func (d *drill) switchOver(t *testing.T) {
	bank := d.startBank(t)
	bank.awaitTransfer(t)
	stopFaults := d.startFaults(t, 3*time.Second, d.primary, d.standby)
	stopWrites := d.startWrites(t, true)
	<-time.After(6 * time.Second)
	stopFaults()
	stopWrites()
	stopWrites = d.startWrites(t, false)
	<-time.After(longestTTL)
	stopWrites()
	want := d.primary.contents(t)

	stopFaults = d.startFaults(t, time.Second, d.primary, d.standby)
	d.primary.insist(t, d.random, "demote")
	if d.random.IntN(5) == 0 { // The operator gives up, and begins again.
		d.primary.insist(t, d.random, "promote", d.dest)
		d.primary.insist(t, d.random, "demote")
	}
	d.standby.insist(t, d.random, "promote", d.dest)
	d.primary, d.standby = d.standby, d.primary
	stopFaults()
	if got := d.primary.contents(t); got != want {
		t.Fatalf("the standby, shown first, differs from the primary:\n%s", difference(got, want))
	}
	bank.stop()
	bank.check(t, d.primary, bank.acknowledged())
	t.Logf("compared %d bytes and %d transfers", len(want), len(bank.acknowledged()))
	d.checkStandby(t)
	if d.random.IntN(4) == 0 {
		dial(t, 2, "tcp", d.primary.gateway.Client)(plain("FLUSHALL"))
	}
}

// forcePromotion promotes the standby in the middle of writes and faults. The primary is dead or alive.
func (d *drill) forcePromotion(t *testing.T) {
	bank := d.startBank(t)
	stopWrites := d.startWrites(t, true)
	bank.awaitTransfer(t)
	saved := bank.acknowledged()
	d.standby.awaitPoint(t)
	stopFaults := d.startFaults(t, 3*time.Second, d.primary, d.standby)
	<-time.After(time.Duration(4000+d.random.IntN(2000)) * time.Millisecond)
	stopFaults()
	dead := d.random.IntN(2) == 0
	if dead {
		for _, n := range d.primary.Nodes {
			check(t, n.Kill())
		}
	}
	stopFaults = d.startFaults(t, time.Second, d.standby)
	d.standby.insist(t, d.random, "promote", d.dest, "--force")
	stopFaults()
	d.primary, d.standby = d.standby, d.primary
	if dead {
		check(t, d.standby.Start())
	}
	stopWrites()
	bank.stop()
	<-time.After(longestTTL)
	d.primary.contents(t)
	bank.check(t, d.primary, saved)

	check(t, harness.Await(tinyTimeout, func(ctx context.Context) error {
		if status, err := d.standby.gateway.Status(ctx); err != nil || status.Standby == nil {
			return fmt.Errorf("the old primary has not closed itself: %v", err)
		}
		return nil
	}))
	d.standby.insist(t, d.random, "demote", "--discard")
	d.checkStandby(t)
}

func (d *drill) checkStandby(t *testing.T) {
	d.standby.awaitPoint(t)
	check(t, d.standby.run("standby", "check", d.dest))
}

func (d *drill) startFaults(t *testing.T, longestGap time.Duration, sites ...*site) (stop func()) {
	random := d.fork()
	return repeatUntilStopped(t, func(ctx context.Context) {
		if !wake.Sleep(ctx, time.Duration(random.Int64N(int64(longestGap)))) {
			return
		}
		s := sites[random.IntN(len(sites))]
		name, err := s.injectFault(random)
		if err != nil {
			t.Error(err)
		}
		t.Logf("%s at %s", name, s.Name)
	})
}

// startWrites sends generated commands to the primary, and ignores their replies.
func (d *drill) startWrites(t *testing.T, expiring bool) (stop func()) {
	random := d.fork()
	nodes := d.primary.Nodes
	return repeatUntilStopped(t, func(ctx context.Context) {
		pipeline := []command{plain("SELECT", mixedDatabases[min(1, random.IntN(4))])}
		for range 5 {
			pipeline = append(pipeline, d.draw(random, expiring)...)
		}
		sendAndQuit(t, nodes[random.IntN(len(nodes))], pipeline)
		wake.Sleep(ctx, 10*time.Millisecond)
	})
}

// sendAndQuit returns once a node has answered a pipeline, or is dead.
func sendAndQuit(t *testing.T, n *harness.Node, pipeline []command) {
	conn, err := net.Dial("tcp", n.Client)
	if err != nil {
		return
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(tinyTimeout))
	conn.Write(encode(append(pipeline, plain("QUIT"))))
	if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("%s does not answer %.30v", n.Name, pipeline)
	}
}

func (d *drill) draw(random *rand.Rand, expiring bool) []command {
	switch n := random.IntN(1000); {
	case n == 0:
		return []command{plain("FLUSHDB")}
	case n < 3:
		return []command{plain("FUNCTION", "FLUSH")}
	case n < 10:
		code := fmt.Sprintf("#!lua name=lib\nredis.register_function('f', function() return %d end)", random.Int32())
		return []command{plain("FUNCTION", "LOAD", "REPLACE", code)}
	case n < 150:
		return d.others[random.IntN(len(d.others))].inMulti(random) // where nothing blocks
	case n < 550 && expiring:
		return d.timed.next(random)
	case n < 650:
		return d.mixed.inMulti(random)
	}
	return d.mixed.next(random)
}
