//go:build redis

package differential

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

const (
	mixedGrammar = "testdata/tiny/mixed.txt"
	tinyDepth    = 12 // of pipelines
)

// TestTiny compares Redis with a cluster whose thresholds are tiny. Each round has the next seed.
func TestTiny(t *testing.T) {
	first, rounds := envNumber(t, "SHARDKV_SEED", 0), envNumber(t, "SHARDKV_TINY_ROUNDS", 1)
	c := startTinyCluster(t)
	heaps := c.liveHeaps(t)
	for seed := first; seed < first+rounds && !t.Failed(); seed++ {
		r := tinyRound{c, seed}
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			t.Run("grammars", r.grammars)
			t.Run("flushes", r.flushes)
			t.Run("backups", r.backups)
			t.Run("short-disk", r.shortDisk)
			t.Run("memory", func(t *testing.T) { c.checkMemory(t, heaps) }) // before nodes restart
			t.Run("renames", r.renames)
			t.Run("recovery", r.recovery)
		})
	}
	t.Run("memory", func(t *testing.T) { c.checkMemory(t, heaps) })
	t.Run("paths", c.checkPaths)
}

type tinyRound struct {
	tinyCluster
	seed uint64
}

// begin empties the cluster and starts a comparison. Its commands depend on the seed and the test's name.
func (r tinyRound) begin(t *testing.T, path string) *comparison {
	random := rand.New(rand.NewPCG(r.seed, uint64(crc32.ChecksumIEEE([]byte(t.Name())))))
	protocol := 2 + random.IntN(2)
	c := newComparison(t, path, protocol, r.seed, r.connect(t, protocol), listenAt(t, r.gateway))
	c.random = random
	for i, form := range c.grammar.forms {
		c.grammar.forms[i] = forTinyReplies(form)
	}
	c.send("FLUSHALL", "SCRIPT FLUSH", "FUNCTION FLUSH")
	return c
}

// forTinyReplies adapts the random picks of a grammar to replies that are paged from 600 bytes on.
func forTinyReplies(form []string) []string {
	if form[0] == "ZRANDMEMBER" { // a paged one is not sorted
		return append([]string{"~"}, form...)
	}
	// A pick without a count is never paged, because one real element always fits a real reply.
	// The grammars' longest members and fields do not fit a tiny one, so these picks get a count.
	picks := slices.Contains(form, "ZRANDMEMBER") || slices.Contains(form, "HRANDFIELD")
	count := slices.Index(form, "$count")
	if picks && count > 0 && form[count-1] == "[" {
		return slices.Concat(form[:count-1], form[count:len(form)-1])
	}
	return form
}

// grammars runs those of the other tests while shards move.
func (r tinyRound) grammars(t *testing.T) {
	r.keepMoving(t)
	// A HyperLogLog must fit one row, and the long string of lcs would have 15,000 pages.
	unfit := func(path string) bool { return grammarName(path) == "hyperloglog" || grammarName(path) == "lcs" }
	for _, path := range slices.DeleteFunc(grammarFiles(t, "testdata/*.txt"), unfit) {
		t.Run(grammarName(path), func(t *testing.T) { r.begin(t, path).run(150, tinyDepth, grammar.inAnyForm) })
	}
	for _, path := range grammarFiles(t, "testdata/cluster/*.txt") {
		t.Run("cluster-"+grammarName(path), func(t *testing.T) { r.begin(t, path).run(100, tinyDepth, grammar.next) })
	}
}

// flushes fills and empties databases while shards move and another client reads the keys.
func (r tinyRound) flushes(t *testing.T) {
	c := r.begin(t, mixedGrammar)
	r.keepMoving(t)
	reader, random := r.client(t), rand.New(rand.NewPCG(r.seed, 0))
	inBackground(t.Context(), t, func() error { return checkKey(reader, "0", c.grammar.expand("$any", random)) })
	for _, flush := range [][]string{{"FLUSHDB"}, {"SELECT 1", "FLUSHDB ASYNC", "SELECT 0"}, {"FLUSHALL"}} {
		c.run(250, tinyDepth, grammar.inAnyForm)
		c.checkContents()
		c.send(flush...)
		c.checkContents()
	}
}

// backups saves the cluster during writes and moves. The restored keys must be as they were
// after one of those writes, and must go on to behave like Redis's.
func (r tinyRound) backups(t *testing.T) {
	c := r.begin(t, mixedGrammar)
	r.keepMoving(t)
	for range 3 {
		c.run(100, tinyDepth, grammar.inAnyForm)
		dir := t.TempDir()
		created := make(chan error, 1)
		go func() { created <- r.run("backup", "create", dir) }()
		states := []string{contents(c.theirs)}
		var transactions [][]command
		random := rand.New(rand.NewPCG(c.random.Uint64(), 0))
		for len(created) == 0 {
			transaction := c.grammar.inMulti(random)
			c.checkReplies(transaction, c.ours(transaction...))
			transactions = append(transactions, transaction)
			states = append(states, contents(c.theirs))
		}
		check(t, <-created)
		c.checkEvents()

		c.ours(plain("FLUSHALL"))
		check(t, r.run("backup", "restore", dir))
		restored := contents(c.ours)
		saved := slices.Index(states, restored)
		if saved < 0 {
			c.fail("the restored keys match no moment of the backup; at its start:\n" + difference(restored, states[0]))
		}
		c.ours(slices.Concat(transactions[saved:]...)...)
		c.checkContents()
		c.ourEvents = listenAt(t, r.gateway) // Redis has not had the last events twice
	}
	check(t, r.run("verify"))
}

// shortDisk makes one group short of space, and then both.
func (r tinyRound) shortDisk(t *testing.T) {
	for _, name := range []string{"d", "c"} {
		t.Run(name, func(t *testing.T) {
			c := r.begin(t, mixedGrammar)
			c.run(150, tinyDepth, grammar.inAnyForm)
			r.shortenDisk(t, r.Node(name))
			refusals := 0
			for range 250 {
				if c.refusedForSpace(c.grammar.atomic(c.random)) {
					refusals++
				}
			}
			if refusals == 0 {
				t.Error("the short disk refused nothing")
			}
			c.checkEvents()
			c.checkContents()
			c.send("FLUSHALL", "DBSIZE")
		})
	}
}

// atomic returns one command, transaction or script.
func (g grammar) atomic(random *rand.Rand) []command {
	commands := g.inAnyForm(random)
	if commands[0].args[0] == "MULTI" {
		return commands
	}
	return commands[:1]
}

// refusedForSpace compares the replies to an atomic step, unless shardkv answers -OOM. Then the
// step must have a command that adds data.
func (c *comparison) refusedForSpace(step []command) bool {
	replies, last := c.ours(step...), len(step)-1
	if !strings.HasPrefix(replies[last], "-OOM") {
		c.checkReplies(step, replies)
		return false
	}
	addsData := func(cmd command) bool {
		name := cmd.args[0]
		if name == "XGROUP" {
			name += "|" + cmd.args[1]
		}
		return strings.Contains(c.theirs(plain("COMMAND", "INFO", name))[0], "denyoom")
	}
	var names []string
	for _, cmd := range slices.Concat(step[last].inner, step[last:]) {
		if addsData(cmd) {
			return true
		}
		names = append(names, cmd.args[0])
	}
	c.t.Errorf("%q adds no data, but gets %s", names, replies[last])
	return true
}

func (c *comparison) checkContents() {
	c.t.Helper()
	if got, want := contents(c.ours), contents(c.theirs); got != want {
		c.fail("the keys differ\n" + difference(got, want))
	}
}

func (r tinyRound) client(t *testing.T) *harness.Client {
	client := &harness.Client{Addr: r.gateway.Client}
	t.Cleanup(client.Close)
	return client
}
