//go:build redis

package differential

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"

	"golang.org/x/sync/errgroup"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/harness"
	"shardkv/internal/tooling/testsize"
)

// TestMixedReleases sends the grammars to a group at each stage of a rolling upgrade. If it fails,
// this tree applies a log entry differently from the last release, and an upgrade rebuilds healthy replicas.
func TestMixedReleases(t *testing.T) {
	random := rand.New(rand.NewPCG(envNumber(t, "SHARDKV_SEED", 0), 0))
	c := startMixedCluster(t)
	for range len(c.Nodes) - 1 {
		c.upgradeOne(t)
		c.checkEqual(t)
		for _, path := range slices.Concat(grammarFiles(t, "testdata/*.txt"), grammarFiles(t, "testdata/releases/*.txt")) {
			if !t.Run(grammarName(path), func(t *testing.T) { c.sendToEachShard(t, path, random) }) {
				return
			}
		}
		for _, path := range grammarFiles(t, "testdata/cluster/*.txt") {
			c.sendSession(t, path, random)
		}
		c.leaveRewordedError(t)
		c.checkEqual(t)
	}
	c.upgradeOne(t)
	c.checkEqual(t)
}

// leaveRewordedError stores an error that releases word differently, so that it meets the background
// comparison and the next upgrade.
func (c mixedCluster) leaveRewordedError(t *testing.T) {
	for _, n := range c.Nodes {
		dial(t, 2, "tcp", n.Client)(command{args: []string{"HGETEX", n.Name, "EX", "10", "FIELDS"}})
	}
}

// sendSession covers scripts, watches and flushes, and commands on keys of several shards.
func (c mixedCluster) sendSession(t *testing.T, path string, random *rand.Rand) {
	g := readGrammar(t, path)
	for i, n := range c.Nodes {
		ask := connect(t, 2, "tcp", n.Client, c.Nodes[(i+1)%len(c.Nodes)].Client)
		for range testsize.Pick(20, 200) {
			ask(g.next(random)...)
		}
		if shards := c.differingShards(t, n); len(shards) > 0 {
			t.Fatalf("%s at %s: the replicas differ in the shards %v", path, n.Name, shards)
		}
	}
}

// sendToEachShard verifies after every write, because a replica stores a reply only until the next one.
// To need fewer verifications, each shard has a client with a sequence of its own.
func (c mixedCluster) sendToEachShard(t *testing.T, path string, random *rand.Rand) {
	g := readGrammar(t, path)
	g.forms = slices.CompactFunc(g.forms, slices.Equal) // Each form is equally likely.
	if reply := dial(t, 2, "tcp", c.Nodes[0].Client)(command{args: []string{"FLUSHALL"}})[0]; reply != "+OK" {
		t.Fatalf("FLUSHALL: %s", reply)
	}
	clients := make([]shardClient, mixedShards)
	for s := range clients {
		clients[s].Addr = c.Nodes[s%len(c.Nodes)].Client
		clients[s].tag = tagOf(shard.ID(s))
		defer clients[s].Close()
	}
	for step := range len(g.forms) * testsize.Pick(1, 8) / 2 {
		var sending errgroup.Group
		for s := range clients {
			clients[s].prepare(g, random)
			sending.Go(clients[s].send)
		}
		check(t, sending.Wait())
		if shards := c.differingShards(t, c.Nodes[step%len(c.Nodes)]); len(shards) > 0 {
			t.Fatalf("%s: the replicas differ after %.60q", path, clients[shards[0]].pipeline)
		}
	}
}

func tagOf(s shard.ID) string {
	for i := 0; ; i++ {
		if tag := fmt.Sprintf("{%d}", i); shard.Of([]byte(tag), mixedShards) == s {
			return tag
		}
	}
}

// shardClient keeps its keys in one shard. So even a command with several keys is executed by
// every replica, and not by a coordinator.
type shardClient struct {
	harness.Client
	tag      string
	drawn    [][]string // commands that have not been sent yet
	pipeline [][]string // of the current step
}

// prepare takes the commands up to the next that is logged. Those that this tree refuses
// are sent too, since another release may accept them.
func (c *shardClient) prepare(g grammar, random *rand.Rand) {
	c.pipeline = nil
	for {
		if len(c.drawn) == 0 {
			c.draw(g, random)
		}
		args := c.drawn[0]
		c.drawn = c.drawn[1:]
		parsed, err := parse(args)
		switch {
		case err != nil:
			c.pipeline = append(c.pipeline, args)
		case parsed.IsWrite() && !parsed.Has(kv.FlagBlocking) && random.IntN(4) > 0:
			c.pipeline = append(c.pipeline, args)
			return
		case parsed.IsWrite() || parsed.Has(kv.FlagFast):
			// Inside MULTI nothing blocks, and a fast read is logged along with a write.
			c.pipeline = append(c.pipeline, []string{"MULTI"}, []string{"INCR", c.tag + "execs"}, args, []string{"EXEC"})
			return
		}
	}
}

// draw adds a form's commands. Some are followed by malformed copies: each of their
// prefixes, and one with a misplaced argument.
func (c *shardClient) draw(g grammar, random *rand.Rand) {
	for _, drawn := range g.next(random) {
		args := withTag(drawn.args, c.tag)
		c.drawn = append(c.drawn, args)
		if len(args) < 3 || random.IntN(3) > 0 {
			continue
		}
		for n := 2; n < len(args); n++ {
			c.drawn = append(c.drawn, args[:n])
		}
		misplaced := slices.Clone(args)
		misplaced[2+random.IntN(len(args)-2)] = args[1+random.IntN(len(args)-1)]
		c.drawn = append(c.drawn, misplaced)
	}
}

// send fails only if the cluster does not serve, since many commands are meant to get an error.
func (c *shardClient) send() error {
	for i, result := range c.Pipeline(c.pipeline...) {
		_, isReply := result.Err.(harness.ServerError)
		if result.Err != nil && (!isReply || unavailable.MatchString(result.Err.Error())) {
			return fmt.Errorf("%.60q: %w", c.pipeline[i], result.Err)
		}
	}
	return nil
}

var unavailable = regexp.MustCompile(`^(TIMEOUT|TRYAGAIN|CLUSTERDOWN) `)

// parse gives each argument a spare byte, whose address identifies even an empty one.
func parse(args []string) (kv.Command, error) {
	var raw [][]byte
	for _, arg := range args {
		raw = append(raw, append(make([]byte, 0, len(arg)+1), arg...))
	}
	return kv.Parse(raw)
}

// withTag puts a hash tag before the keys of a valid command.
func withTag(args []string, tag string) []string {
	parsed, err := parse(args)
	if err != nil {
		return args
	}
	tagged := slices.Clone(args)
	for _, key := range parsed.Keys() {
		at := slices.IndexFunc(parsed.Args, func(arg []byte) bool { return &arg[:1][0] == &key[:1][0] })
		tagged[1+at] = tag + string(key)
	}
	return tagged
}
