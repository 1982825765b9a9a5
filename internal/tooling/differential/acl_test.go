//go:build redis

package differential

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/kv"
)

var (
	categories = strings.Fields(`keyspace read write set sortedset list hash string bitmap hyperloglog geo stream pubsub
		admin fast slow blocking dangerous connection transaction scripting`)
	otherRules = strings.Fields(`+get -get +SET -del +eval +multi +exec -sort +config +config|get -config|get -client +client|id
		-client|id +select|0 -select +xgroup|create -xinfo|stream +object -acl +acl|cat +bgsave
		&a &b* &* allchannels resetchannels allkeys resetkeys >p >q <q skip-sanitize-payload sanitize-payload clearselectors
		-select|0 +nope +@nope +config|nope +config| +config|get|x %~a %X~a #12 foo`)

	// onlyDry are asked about but not run, since they change the connection or differ between servers.
	onlyDry = strings.Split(`select 0;select 1;config get a;config set a b;config help;client id;client help;client list;client kill a
		;acl whoami;acl cat;acl list;acl genpass;acl help;publish a x;publish bb x;spublish c x;subscribe a bb;subscribe a c;psubscribe b*
		;psubscribe bb*;ssubscribe a;unsubscribe c;watch a;watch c;eval x 1 a;eval_ro x 1 b;fcall f 2 a c;fcall_ro f 1 c;flushall;flushdb
		;keys *;scan 0;dbsize;info;role;ping;auth x;hello;multi;script load x;function flush;slowlog get;monitor;wait 0 0;xinfo help
		;memory usage a;object help;pubsub help;pubsub numsub c;command;command count;cluster info;readonly;time;module list`, ";")
)

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

func randomRules(random *rand.Rand) []string {
	rules := []string{"resetkeys", pick(random, []string{"+@all", "+@all", "-@all", "on"})}
	for range 1 + random.IntN(3) {
		rules = append(rules, pick(random, []string{"~", "~", "%R~", "%W~", "%RW~"})+pick(random, []string{"a", "b", "c", "[ab]", "?", "??*"}))
	}
	for range random.IntN(5) {
		rules = append(rules, pick(random, []string{"+@", "+@", "-@"})+pick(random, categories))
	}
	for range random.IntN(3) {
		rules = slices.Insert(rules, 2+random.IntN(len(rules)-1), pick(random, otherRules))
	}
	return rules
}

func words(line string, more ...string) command {
	return command{args: append(strings.Fields(line), more...)}
}

// TestACL gives a user random rules, and compares what it may do, by DRYRUN and by doing it. The
// user's connection is at another node than the admin's.
func TestACL(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t)
	for _, path := range grammarFiles(t, "testdata/*.txt") {
		if strings.Contains(grammarName(path), ".") { // Redis 7.2 lacks its commands
			continue
		}
		t.Run(grammarName(path), func(t *testing.T) {
			ours, _ := emptied(nodes)(t, 2)
			socket, g := controlOf(path).socket(t), readGrammar(t, path)
			g.protocol = 2
			c := aclComparison{pair{t, ours, connect(t, 2, "unix", socket, socket)}}
			c.same(words("ACL SETUSER u reset on >x"), command{args: []string{"AUTH", "u", "x"}, second: true})
			random := rand.New(rand.NewPCG(envNumber(t, "SHARDKV_SEED", 0), uint64(len(path))))
			for range 30 {
				c.same(words("ACL SETUSER u", randomRules(random)...), words("ACL GETUSER u"), words("ACL LIST"))
				for range 20 {
					c.same(words("ACL DRYRUN u " + pick(random, onlyDry)))
					c.try(g, random)
				}
			}
		})
	}
}

type aclComparison struct{ pair }

func (c aclComparison) same(commands ...command) {
	c.t.Helper()
	for _, cmd := range commands {
		if got, want := c.ours(cmd)[0], c.theirs(cmd)[0]; got != want {
			c.t.Fatalf("%.60q\n%s\nwith %s", cmd.args, difference(got, want), c.theirs(words("ACL LIST")))
		}
	}
}

// try has the user send one command of a grammar: by itself, in a transaction or in a script.
func (c aclComparison) try(g grammar, random *rand.Rand) {
	c.t.Helper()
	drawn := g.next(random)
	for _, cmd := range drawn {
		var args [][]byte
		for _, arg := range cmd.args {
			args = append(args, []byte(arg))
		}
		// Redis may find the keys of a malformed command where shardkv only finds the mistake.
		if _, err := kv.Parse(args); err != nil {
			return
		}
		// Redis does not check the key of a PFMERGE without sources, and checks a STORE that a STOREDIST overrides.
		if cmd.args[0] == "PFMERGE" && len(args) == 2 || slices.Contains(cmd.args, "STORE") && slices.Contains(cmd.args, "STOREDIST") {
			return
		}
	}
	for _, cmd := range drawn {
		c.same(words("ACL DRYRUN u", cmd.args...))
	}
	switch last := drawn[len(drawn)-1]; {
	case len(drawn) > 1 || last.mode != "" || strings.HasPrefix(last.args[0], "B"):
	case random.IntN(3) == 0:
		drawn = []command{words("MULTI"), last, {args: []string{"EXEC"}, inner: []command{last}}, words("RESET"), words("AUTH u x")}
	case random.IntN(2) == 0:
		const denial = "local r = redis.pcall(unpack(ARGV)); return {redis.acl_check_cmd(unpack(ARGV)), type(r) == 'table' and r.err or ''}"
		drawn = []command{{args: append([]string{"EVAL", denial, "0"}, last.args...)}}
	}
	for _, cmd := range drawn {
		cmd.second = true
		c.same(cmd)
	}
}

// TestCategories compares ACL CAT for the commands that both servers have.
func TestCategories(t *testing.T) {
	t.Parallel()
	ours, _ := emptied(startGroups(t, []int{1}, nil, nil))(t, 2)
	socket := controlOf("testdata/generic.txt").socket(t)
	c := aclComparison{pair{t, ours, connect(t, 2, "unix", socket, socket)}}
	c.same(words("ACL CAT"))
	names := func(s server, line string) []string {
		return slices.Sorted(strings.FieldsSeq(strings.Trim(s(words(line))[0], "*[]")))
	}
	ourNames, theirNames := names(c.ours, "COMMAND LIST"), names(c.theirs, "COMMAND LIST")
	shared := func(s server, category string) []string {
		return slices.DeleteFunc(names(s, "ACL CAT "+category), func(name string) bool {
			return !slices.Contains(ourNames, name) || !slices.Contains(theirNames, name)
		})
	}
	for _, category := range categories {
		if got, want := shared(c.ours, category), shared(c.theirs, category); len(want) == 0 || !slices.Equal(got, want) {
			t.Errorf("@%s: %s", category, difference(strings.Join(got, " "), strings.Join(want, " ")))
		}
	}
}
