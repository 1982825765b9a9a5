package node

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"shardkv/internal/diag"
	"shardkv/node/access/acl"
	"shardkv/node/config"
)

// say sends a pipeline to a node, and returns the replies with semicolons between them.
func (c *virtualCluster) say(n *Node, lines string) string {
	words := strings.Fields(strings.ReplaceAll(lines, ";", " ; "))
	for i := range words {
		words[i] = c.place(words[i])
	}
	return strings.Join(pipeline(c.t, n, 1, strings.Join(words, " ")), ";")
}

func (c *virtualCluster) want(n *Node, lines, want string) {
	c.t.Helper()
	if got := c.say(n, lines); got != want {
		c.t.Errorf("%.200s: %.200s, want %.200s", lines, got, want)
	}
}

// withOnceCluster gives a test two groups, and a last node that has no replica.
func withOnceCluster(t *testing.T, edit func(*config.Config), test func(c *virtualCluster, gateway *Node)) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		c := newVirtualCluster(t, 3, 2, 1)
		closeAll(c.nodes[2:])
		cfg := c.nodes[2].cfg
		edit(&cfg)
		c.nodes[2] = c.open(cfg)
		await(t, "service", func() bool { return c.nodes[2].allServing(t.Context()) })
		test(c, c.nodes[2])
	})
}

func unchanged(*config.Config) {}

// Each request goes to all nodes at once, and to each again later.
func TestOnceInEveryWay(t *testing.T) {
	const incr = "return(redis.call('incr',KEYS[1]))"
	long := strings.Repeat("x", 1_200_000)
	var manyKeys, manyJobs strings.Builder
	for i := range 3000 {
		fmt.Fprintf(&manyKeys, " many%d", i)
		fmt.Fprintf(&manyJobs, " %d%s", i, strings.Repeat(".", 2000))
	}
	withOnceCluster(t, unchanged, func(c *virtualCluster, gateway *Node) {
		for i, way := range []struct{ name, before, request, reply, after, state string }{
			{"batch", "PING", "& INCR a@1", "1", "GET a@1", "1"},
			{"pop", "RPUSH b@1 x y", "& LPOP b@1", "x", "LLEN b@1", "1"},
			{"pops of an idle connection", "RPUSH c@1 x", "RPOP none; RPOP none; PING; & RPOP c@1", "-redis:;-redis:;PONG;x", "LLEN c@1", "0"},
			{"alone", "SET d@1 old", "& GETSET d@1 new", "old", "GET d@1", "new"},
			{"over the budget", "RPUSH e@1" + manyJobs.String() + " x x", "& LREM e@1 1 x", "1", "LLEN e@1", "3001"},
			{"wide batch", "RPUSH f@1 x y", "& LMOVE f@1 g@1 LEFT LEFT", "x", "LLEN f@1", "1"},
			{"two groups", "RPUSH h@1 x y", "& LMOVE h@1 h@2 LEFT LEFT", "x", "LLEN h@2", "1"},
			{"DEL over groups", "MSET i@1 1 i@2 1", "& DEL i@1 i@2", "2", "EXISTS i@1 i@2", "0"},
			{"MSETNX over groups", "PING", "& MSETNX j@1 1 j@2 1", "1", "EXISTS j@1 j@2", "2"},
			{"many keys", "MSET many7 1 many9 1", "& DEL" + manyKeys.String(), "2", "EXISTS many7", "0"},
			{"long value", "PING", "& APPEND k@1 " + long, "1200000", "STRLEN k@1", "1200000"},
			{"SORT with patterns", "RPUSH l@1 1; SET w_1 5", "& SORT l@1 GET w_* STORE l@1", "1", "LRANGE l@1 0 -1", "[5]"},
			{"blocking pop", "RPUSH m@1 x y", "& BLMOVE m@1 m@2 LEFT LEFT 0", "x", "LLEN m@1", "1"},
			{"stream", "XADD n@1 1 f v; XADD n@1 2 f v; XGROUP CREATE n@1 g 0", "& XAUTOCLAIM n@1 g c 0 0 JUSTID", "[0-0 [] []]", "XLEN n@1", "2"},
			{"EXEC in a group", "PING", "MULTI; GET o@1; INCR o@1; INCR p@1; & EXEC", "OK;QUEUED;QUEUED;QUEUED;[<nil> 1 1]", "GET o@1", "1"},
			{"EXEC over groups", "PING", "MULTI; & INCR q@1; INCR q@2; EXEC", "OK;QUEUED;QUEUED;[1 1]", "GET q@2", "1"},
			{"a prefix on MULTI", "PING", "& MULTI; INCR multi@1; INCR multi@2; EXEC", "OK;QUEUED;QUEUED;[1 1]", "GET multi@2", "1"},
			{"EXEC with other commands", "PING", "MULTI; SELECT 1; INCR r@1; ECHO e; & EXEC; GET r@1", "OK;QUEUED;QUEUED;QUEUED;[OK 1 e];1", "GET r@1", "-redis:"},
			{"script", "PING", "& EVAL " + incr + " 1 s@2", "1", "GET s@2", "1"},
			{"script over groups", "PING", "& " + incrBoth + " t@1 t@2", "[1 1]", "GET t@2", "1"},
			{"script without keys", "PING", "& EVAL return(redis.call('incr',ARGV[1])) 0 u@1", "1", "GET u@1", "1"},
			{"script that fails after a write", "PING", "& EVAL redis.call('incr',KEYS[1])return{err='TRYAGAIN'} 1 v@1", "-TRYAGAIN", "GET v@1", "1"},
			{"chain", "PING", strings.Repeat("& EVAL "+incr+" 1 w@1; ", 3) + "GET w@1", "1;1;1;1", "GET w@1", "1"},
		} {
			c.say(gateway, way.before)
			request := strings.ReplaceAll(way.request, "&", fmt.Sprint("ONCE client ", i))
			var copies sync.WaitGroup
			for _, n := range c.nodes {
				copies.Go(func() { c.want(n, request, way.reply) })
			}
			copies.Wait()
			for _, n := range c.nodes {
				c.want(n, request, way.reply)
			}
			if got := c.say(gateway, way.after); got != way.state {
				c.t.Errorf("%s: %s gives %s, want %s", way.name, way.after, got, way.state)
			}
		}
	})
}

func TestOnceRules(t *testing.T) {
	withOnceCluster(t, unchanged, func(c *virtualCluster, n *Node) {
		c.want(n, "ONCE a 5 INCR {k}; ONCE a 5 incr {k}; ONCE a 5 DECR {k}; ONCE a 5 INCR {k}2; ONCE a 4 INCR {k}; ONCE a 6 INCR {k}; ONCE b 0 INCR {k}",
			"1;1;-ONCE;-ONCE;-ONCE;2;3")
		c.want(n, "ONCE a 7 INCR {k}; SELECT 1; ONCE a 7 INCR {k}", "4;OK;-ONCE")
		c.want(n, "ONCE a 1 GET {k}; ONCE a 1 PING; ONCE a 1 PUBLISH c m; ONCE hook 1 ONCE a 7 INCR {k}", "4;PONG;0;4")
		c.want(n, "ONCE a; ONCE a -1 PING; ONCE a x PING; ONCE "+strings.Repeat("i", 257)+" 1 PING; ONCE a 1 NOSUCH", "-ERR;-ERR;-ERR;-ERR;-ERR")
		c.want(n, "MULTI; ONCE a x INCR {k}; EXEC; EVAL return(redis.call('once','a',9,'incr','k')) 0", "OK;-ERR;-EXECABORT;-ERR")
		c.want(n, "COMMAND GETKEYS ONCE a 1 MSET x 1 y 2", "[x y]")

		// Nil and WRONGTYPE are stored, and an error of syntax is not.
		c.want(n, "ONCE c 1 LPOP {k}list; RPUSH {k}list x; ONCE c 1 LPOP {k}list", "-redis:;1;-redis:")
		c.want(n, "ONCE c 2 INCR {k}list; DEL {k}list; ONCE c 2 INCR {k}list", "-WRONGTYPE;1;-WRONGTYPE")
		c.want(n, "ONCE c 3 SET {k}list 1 NOSUCH; ONCE c 3 SET {k}list 1", "-ERR;OK")

		kept := strings.Repeat("x", 64<<10)
		c.want(n, "SET {k}v "+kept+"; ONCE d 1 GETDEL {k}v; ONCE d 1 GETDEL {k}v", "OK;"+kept+";"+kept)
		c.want(n, "SET {k}v y"+kept+"; ONCE d 2 GETDEL {k}v; ONCE d 2 GETDEL {k}v", "OK;y"+kept+";-ONCELONG")
		const longExec = "MULTI; GETDEL {k}v; ONCE d 3 EXEC"
		c.want(n, "SET {k}v y"+kept+"; "+longExec+"; "+longExec, "OK;OK;QUEUED;[y"+kept+"];OK;QUEUED;-ONCELONG")

		c.want(n, "FLUSHALL; ONCE a 7 INCR {k}; DBSIZE; KEYS *; RANDOMKEY", "OK;4;0;[];-redis:")
	})
}

func TestOnceScripts(t *testing.T) {
	withOnceCluster(t, unchanged, func(c *virtualCluster, n *Node) {
		const script = "return(redis.call('incr',KEYS[1]))"
		bySHA := " EVALSHA " + goredis.NewScript(script).Hash() + " 1 k"
		c.want(n, "ONCE a 1"+bySHA+"; ONCE a 1 EVAL "+script+" 1 k; GET k", "-NOSCRIPT;-NOSCRIPT;-redis:")
		c.want(n, "ONCE a 2 EVAL "+script+" 1 k; ONCE a 2"+bySHA+"; SCRIPT FLUSH; ONCE a 2"+bySHA+"; GET k", "1;1;OK;1;1")

		client := goredis.NewClient(&goredis.Options{Addr: n.cfg.Listen.Client, Dialer: dialer(c.t)})
		defer client.Close()
		const library = "#!lua name=lib\nredis.register_function('bump', function(keys) return redis.call('incr', keys[1]) end)"
		if err := client.FunctionLoad(c.t.Context(), library).Err(); err != nil {
			c.t.Fatal(err)
		}
		c.want(n, "ONCE a 3 FCALL bump 1 k; ONCE a 3 FCALL bump 1 k; FUNCTION FLUSH; ONCE a 3 FCALL bump 1 k", "2;2;OK;2")

		dump := client.Dump(c.t.Context(), "k").Val()
		for range 2 {
			if err := client.Do(c.t.Context(), "ONCE", "a", 4, "RESTORE", "copy", 0, dump).Err(); err != nil {
				c.t.Errorf("RESTORE: %v", err)
			}
		}
	})
}

func TestOnceWithWatch(t *testing.T) {
	withOnceCluster(t, unchanged, func(c *virtualCluster, n *Node) {
		const exec = "MULTI; INCR k; ONCE a %d EXEC"
		c.want(n, "WATCH k; "+fmt.Sprintf(exec, 1)+"; "+fmt.Sprintf(exec, 1), "OK;OK;QUEUED;[1];OK;QUEUED;[1]")
		// The watch of a second copy is broken by the first.
		c.want(n, "WATCH k; SET k 1; "+fmt.Sprintf(exec, 1), "OK;OK;OK;QUEUED;[1]")
		// A copy whose watch holds must not run after another has answered nil.
		c.want(n, "WATCH k; SET k 5; "+fmt.Sprintf(exec, 2)+"; WATCH k; "+fmt.Sprintf(exec, 2)+"; GET k", "OK;OK;OK;QUEUED;-redis:;OK;OK;QUEUED;-redis:;5")
	})
}

func TestOnceBlockingPops(t *testing.T) {
	withOnceCluster(t, unchanged, func(c *virtualCluster, n *Node) {
		// Each waiting copy gets the one element, although only one is woken.
		var copies sync.WaitGroup
		for _, other := range c.nodes {
			copies.Go(func() { c.want(other, "ONCE a 1 BLPOP jobs 60", "[jobs x]") })
		}
		settle()
		began := time.Now()
		c.want(n, "RPUSH jobs x", "1")
		copies.Wait()
		if took := time.Since(began); took > 3*time.Second {
			c.t.Errorf("the last copy got its reply after %v", took)
		}

		// An idle connection probes before it pops.
		c.want(n, "BLPOP none 0.1; ONCE a 1 BLPOP jobs 60", "-redis:;[jobs x]")

		// A late copy neither pops nor waits once the client has been told of a timeout.
		c.want(n, "ONCE a 2 BLPOP jobs 30; RPUSH jobs y", "-redis:;1")
		began = time.Now()
		c.want(c.nodes[0], "ONCE a 2 BLPOP jobs 30; LLEN jobs", "-redis:;1")
		if took := time.Since(began); took > time.Second {
			c.t.Errorf("a repeated timeout took %v", took)
		}

		c.want(n, "XGROUP CREATE s g $ MKSTREAM", "OK")
		const read = "ONCE a 3 XREADGROUP GROUP g c BLOCK 0 STREAMS s >"
		for _, other := range c.nodes {
			copies.Go(func() { c.want(other, read, "[[s [[1-0 [f v]]]]]") })
		}
		settle()
		c.want(n, "XADD s 1 f v", "1-0")
		copies.Wait()

		// A client that loses its connection can go on waiting elsewhere.
		impatient := goredis.NewClient(&goredis.Options{Addr: n.cfg.Listen.Client, Dialer: dialer(c.t), MaxRetries: -1, ReadTimeout: time.Second})
		if err := impatient.Do(c.t.Context(), "ONCE", "a", 4, "BLPOP", "later", 60).Err(); err == nil {
			c.t.Error("an empty queue gave an element")
		}
		impatient.Close()
		settle()
		c.want(c.nodes[0], "RPUSH later z; ONCE a 4 BLPOP later 60", "1;[later z]")
	})
}

func TestOnceSendsNoMessageTwice(t *testing.T) {
	withOnceCluster(t, unchanged, func(c *virtualCluster, n *Node) {
		client := goredis.NewClient(&goredis.Options{Addr: n.cfg.Listen.Client, Dialer: dialer(c.t)})
		defer client.Close()
		c.want(n, "CONFIG SET notify-keyspace-events KA", "OK")
		messages := client.PSubscribe(c.t.Context(), "*")
		defer messages.Close()
		settle()
		for _, receivers := range []string{"1", "0"} {
			c.want(n, "ONCE a 0 INCR k", "1")
			c.want(n, "MULTI; INCR k; PUBLISH news m; ONCE b 0 EXEC", "OK;QUEUED;QUEUED;[2 "+receivers+"]")
			c.want(n, "MULTI; PUBLISH news m; ONCE c 0 EXEC", "OK;QUEUED;["+receivers+"]")
			c.want(n, "ONCE d 0 EVAL return(redis.call('publish','news','m')) 1 k", "1")
		}
		got := map[string]int{}
		for {
			received, err := messages.ReceiveTimeout(c.t.Context(), 5*time.Second)
			if err != nil {
				break
			}
			if m, ok := received.(*goredis.Message); ok {
				got[m.Channel]++
			}
		}
		if want := "map[__keyspace@0__:k:2 news:3]"; fmt.Sprint(got) != want {
			c.t.Errorf("%v, want %s", got, want)
		}
	})
}

func TestOnceKeepsUsersApart(t *testing.T) {
	withOnceCluster(t, unchanged, func(c *virtualCluster, n *Node) {
		c.want(n, "ACL SETUSER u on >p ~* +incr +get; ACL SETUSER u1 on >p ~* +incr", "OK;OK")
		c.want(n, "ONCE 1a 0 INCR k; AUTH u p; ONCE 1a 0 INCR k; ONCE 1a 0 INCR k; AUTH u1 p; ONCE a 0 INCR k", "1;OK;2;2;OK;3")
		c.want(n, "AUTH u p; ONCE 1a 1 DECR k; AUTH default x; ACL SETUSER u +decr; AUTH u p; ONCE 1a 1 DECR k", "OK;-NOPERM;OK;OK;OK;2")
	})
}

func TestOnceRecordsExpireAndAreReused(t *testing.T) {
	shortWindow := func(cfg *config.Config) { cfg.Client.OnceWindow = 20 * time.Second }
	withOnceCluster(t, shortWindow, func(c *virtualCluster, n *Node) {
		records := func() diag.OnceRecords {
			admin := acl.NewTable(acl.DefaultAccounts("")).Anonymous().User()
			space, err := n.diagnostics.Space(c.t.Context(), admin, diag.SpaceQuery{DB: diag.AllDatabases, Count: 1})
			if err != nil || space.Keys != 1 {
				c.t.Fatalf("%d keys, %v", space.Keys, err)
			}
			return space.OnceRecords
		}
		pipeline(c.t, n, 500, "ONCE a # INCR k")
		c.want(n, "ONCE b 0 EVAL return(redis.call('incr',KEYS[1])) 1 k", "501")
		if got := records(); got.Count != 2 || got.Bytes > 100 {
			c.t.Errorf("two ids have %+v", got)
		}
		<-time.After(15 * time.Second)
		c.want(n, "ONCE a 499 INCR k", "500")
		<-time.After(10 * time.Second)
		if got := records(); got.Count != 0 {
			c.t.Errorf("after the window there are %+v", got)
		}
		c.want(n, "ONCE a 499 INCR k", "502")
		for _, other := range c.nodes {
			if in := other.info(); in.Expired != 0 || in.Misses != 0 {
				c.t.Errorf("records count as %d expired keys and %d misses", in.Expired, in.Misses)
			}
		}
	})
}

func TestOncePopsOnAShortDisk(t *testing.T) {
	withOnceCluster(t, unchanged, func(c *virtualCluster, n *Node) {
		c.want(n, "RPUSH q@1 a b c d; SET k@1 1; SET k@2 1; ONCE f 0 INCR n@1", "4;OK;OK;1")
		c.fault("short-disk", 1)
		await(c.t, "shortage", func() bool { return c.say(n, "SET other@1 1") == "-OOM" })
		for range 2 {
			c.want(n, "ONCE a 0 LPOP q@1; ONCE b 0 DEL k@1 k@2; ONCE c 0 SET k@1 1", "a;2;-OOM")
			c.want(n, "ONCE f 0 INCR n@1; ONCE f 1 INCR n@1", "1;-OOM")
			c.want(n, "MULTI; LPOP q@1; ONCE d 0 EXEC; ONCE e 0 EVAL return(redis.call('lpop',KEYS[1])) 1 q@1", "OK;QUEUED;[b];c")
		}
	})
}

func TestOnceWithRedirects(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		cfg := DevOptions{Nodes: 1, Groups: 2, Replicas: 1, Shards: 16, ClientPort: 7000}.node(0, t.TempDir())
		cfg.Client.Redirect = true
		n, err := openNode(t, cfg, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		await(t, "service", func() bool { return n.allServing(t.Context()) })
		wantPipeline(t, n, 1, "RPUSH {a}1 x y; SET b 1; ONCE a 0 DEL {a}1 b; EXISTS b", "2;OK;-CROSSSLOT;1")
		wantPipeline(t, n, 3, "ONCE f # EVAL return(1) 0; "+incrBoth+" x y", "1;-CROSSSLOT")
		for range 2 {
			wantPipeline(t, n, 1, "ONCE b 0 LMOVE {a}1 {a}2 LEFT LEFT; ONCE c 0 "+incrBoth+" {a}3 {a}4; MULTI; INCR {a}5; ONCE d 0 EXEC; ONCE e 0 EVAL return(1) 0",
				"x;[1 1];OK;QUEUED;[1];1")
		}
	})
}
