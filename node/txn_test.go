package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/txn"
	"shardkv/node/config"
	"shardkv/node/router"
	"shardkv/node/router/coordinator"
)

// txnClient is a connection to a node's router.
type txnClient struct {
	*router.Conn
	t   *testing.T
	opt router.Options
}

func newTxnClient(t *testing.T, n *Node) *txnClient { return &txnClient{Conn: n.router.Conn(), t: t} }

func parseLine(line string) kv.Command {
	cmd, err := kv.Parse(bytes.Fields([]byte(line)))
	if err != nil {
		panic(err)
	}
	return cmd
}

func showReplies(replies ...kv.Reply) string {
	var words []string
	for _, p := range replies {
		switch p.Kind {
		case kv.Nil, kv.NilArray:
			words = append(words, "nil")
		case kv.Int:
			words = append(words, strconv.FormatInt(p.Int, 10))
		case kv.Error:
			words = append(words, strings.Fields(string(p.Data))[0])
		default:
			words = append(words, string(p.Data)+showReplies(p.Items...))
		}
	}
	return strings.Join(words, " ")
}

// do runs a pipeline, whose commands are separated by semicolons.
func (c *txnClient) do(format string, args ...any) string {
	var cmds []kv.Command
	for line := range strings.SplitSeq(fmt.Sprintf(format, args...), ";") {
		cmds = append(cmds, parseLine(line))
	}
	defer c.EndPipeline()
	replies := c.Do(c.t.Context(), cmds, c.opt)
	for _, p := range replies {
		if p.Kind == kv.Error {
			c.t.Logf("%s", p.Data)
		}
	}
	return showReplies(replies...)
}

func (c *txnClient) want(want, format string, args ...any) {
	c.t.Helper()
	if got := c.do(format, args...); got != want {
		c.t.Errorf("%.80s: %.80s, want %.80s", fmt.Sprintf(format, args...), got, want)
	}
}

// multi makes a transaction that declares the keys of its first command only.
func multi(lines ...string) coordinator.Request {
	return coordinator.Request{Keys: parseLine(lines[0]).AllKeys(), Body: func(_ context.Context, tx coordinator.Tx) (reply kv.Reply, err error) {
		for _, line := range lines {
			reply, err = tx.Exec(parseLine(line))
		}
		return reply, err
	}}
}

func (c *txnClient) run(r coordinator.Request) string {
	c.t.Helper()
	reply, err := c.Run(c.t.Context(), r, false)
	if err != nil {
		c.t.Error(err)
	}
	return showReplies(reply)
}

// keyOfGroup returns a key that a group owns.
func keyOfGroup(n *Node, gid shard.GID, prefix string) string {
	for i, owners := 0, n.peers.Config().Owners; ; i++ {
		if key := fmt.Sprint(prefix, i); owners[shard.Of([]byte(key), len(owners))] == gid {
			return key
		}
	}
}

// txnRig has a node that leads two groups, a gateway, and a fresh key in each group.
type txnRig struct {
	*txnClient // at the gateway
	nodes      [2]*Node
	a, b       string
}

func TestTransactions(t *testing.T) {
	// It is not parallel: its clients contend within a timeout of real time, and the tests
	// in virtual time would take their processor.
	n := twoGroups(t)
	other := gateway(t, n, func(*config.Config) {}, slog.New(slog.DiscardHandler))
	await(t, "gateway", func() bool { return len(other.peers.Config().Groups) == 2 && other.allServing(t.Context()) })
	for _, test := range []struct {
		name string
		run  func(txnRig)
	}{
		{"deferred", txnRig.deferred},
		{"commands", txnRig.commands}, {"redirect", txnRig.redirect}, {"watch", txnRig.watch},
		{"contention", txnRig.contention}, {"endless", txnRig.endless}, {"sizes", txnRig.sizes}, {"memory", txnRig.memory},
	} {
		t.Run(test.name, func(t *testing.T) {
			test.run(txnRig{newTxnClient(t, other), [2]*Node{n, other}, keyOfGroup(n, 1, test.name), keyOfGroup(n, 2, test.name)})
			await(t, "cleanup", func() bool { return len(n.ledRecords()) == 0 })
		})
	}
}

func (r txnRig) logged() uint64 {
	one, _, _ := r.nodes[0].replicas.Group(1).Published()
	two, _, _ := r.nodes[0].replicas.Group(2).Published()
	return one + two
}

// deferred checks that scans which pass an entry's budget run as a transaction, once and in order.
func (r txnRig) deferred() {
	const elements = 6
	for i := range elements {
		r.want(fmt.Sprint(i+1), "RPUSH %s %d%s", r.a, i, strings.Repeat("x", 900_000))
	}
	r.want("7", "RPUSH %s pivot", r.a)
	before := transactionAttempts(r.t, r.nodes[1])
	var lines []string
	for i := range 6 {
		lines = append(lines, fmt.Sprintf("LINSERT %%[1]s AFTER pivot %d", i))
	}
	r.want("8 9 10 11 12 13 pivot 5 4 3 2 1 0", strings.Join(lines, ";")+"; LRANGE %[1]s %d -1", r.a, elements)
	if transactionAttempts(r.t, r.nodes[1]) == before {
		r.t.Error("no transaction ran")
	}
}

func (r txnRig) commands() {
	r.want("OK 1 2 1 2 2 0", "MSET %s 1 %s 2; GET %[1]s; GET %s; MGET %[1]s %s; EXISTS %[1]s %s; MSETNX %[1]s 3 %s 4", r.a, r.b)
	r.want("1 OK nil 1 4000000000 1", "EXPIREAT %s 4000000000; RENAME %[1]s %s; MGET %[1]s %s; EXPIRETIME %[2]s; DEL %[1]s %s", r.a, r.b)
	r.want("2001 OK last 2000", "RPUSH %s %[3]s last; RENAME %[1]s %s; LMOVE %[2]s %[1]s RIGHT LEFT; LLEN %s", r.a, r.b, strings.Repeat("x ", 2000))
	before, _ := r.nodes[0].router.DBSize(r.t.Context(), nil)
	r.want("2", "DEL %s %s", r.a, r.b)
	if after, err := r.nodes[0].router.DBSize(r.t.Context(), nil); err != nil || after != before-2 {
		r.t.Errorf("DBSIZE went from %d to %d: %v", before, after, err)
	}
}

func (r txnRig) redirect() {
	r.opt.Redirect = true
	r.want("CROSSSLOT CROSSSLOT nil nil MOVED", "MSET %s 1 %s 2; RENAME %[1]s %s; MGET %[1]s %s; RENAME {t}a {t}b", r.a, r.b)
	for line, want := range map[string]string{"GET a": "MOVED", "MGET a b": "CROSSSLOT"} {
		if _, err := r.Run(r.t.Context(), multi(line), true); err == nil || !strings.HasPrefix(err.Error(), want) {
			r.t.Errorf("%s: %v", line, err)
		}
	}
}

func (r txnRig) watch() {
	for between, want := range map[string]string{"GET %s": "OK", "DEL %s": "OK", "SET %s 1; DEL %[1]s": "nil"} {
		req, err := multi("SET "+r.b+" 1"), error(nil)
		if req.Watches, err = r.Watch(r.t.Context(), []kv.Key{{Name: r.a}, {Name: r.b}}, false); err != nil {
			r.t.Fatal(err)
		}
		if r.do(between, r.a); r.run(req) != want {
			r.t.Errorf("after %s the transaction did not answer %s", between, want)
		}
	}
}

// contention runs transfers in both directions, against readers and an endless stream of plain writes.
func (r txnRig) contention() {
	const clients = 16
	rounds := testsize.Pick(3, 10)
	r.want("OK", "MSET %s 0 %s 0", r.a, r.b)
	hot := keyOfGroup(r.nodes[0], 2, "hot")
	ctx, stop := context.WithCancel(r.t.Context())
	var transfers, streams sync.WaitGroup
	var plain [4]int
	for i := range plain {
		streams.Go(func() {
			for c := newTxnClient(r.t, r.nodes[i%2]); ctx.Err() == nil; plain[i] += 2 {
				var x, y, z int
				got := c.do("INCR %s; GET %[1]s; INCR %[1]s", hot)
				if _, err := fmt.Sscan(got, &x, &y, &z); err != nil || x > y || y >= z {
					r.t.Errorf("a pipeline answered %s", got)
				}
			}
		})
	}
	for i := range clients {
		transfers.Go(func() {
			c, lines := newTxnClient(r.t, r.nodes[i%2]), []string{"INCR " + r.a, "INCR " + hot, "INCR " + r.b}
			for range rounds {
				slices.Reverse(lines)
				c.run(multi(lines...))
				if a, b, _ := strings.Cut(c.do("MGET %s %s", r.a, r.b), " "); a != b {
					r.t.Errorf("MGET saw %s and %s", a, b)
				}
			}
		})
	}
	transfers.Wait()
	stop()
	streams.Wait()
	r.want(fmt.Sprint(clients*rounds, clients*rounds+plain[0]+plain[1]+plain[2]+plain[3]), "MGET %s %s", r.a, hot)
}

// endless checks that a body which never ends writes nothing, and lets others use its key.
func (r txnRig) endless() {
	ctx, stop := context.WithCancel(r.t.Context())
	req, started := multi("INCR "+r.a), make(chan struct{}, 100)
	write := req.Body
	req.Body = func(ctx context.Context, tx coordinator.Tx) (kv.Reply, error) {
		_, _ = write(ctx, tx)
		started <- struct{}{}
		<-ctx.Done()
		return kv.Reply{}, ctx.Err()
	}
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			if _, err := r.nodes[1].router.Conn().Run(ctx, req, false); err == nil || !strings.HasPrefix(err.Error(), "TRYAGAIN") {
				r.t.Errorf("endless body: %v", err)
			}
		})
	}
	<-started
	r.run(multi("INCR " + r.a))
	stop()
	wg.Wait()
	r.want("1", "GET %s", r.a)
}

func (r txnRig) sizes() {
	value := strings.Repeat("v", kv.MaxValue)
	var keys, sets []string
	for i := range 8 {
		keys = append(keys, keyOfGroup(r.nodes[0], shard.GID(1+i%2), fmt.Sprint("large", i)))
		sets = append(sets, "SET "+keys[i]+" "+value)
	}
	all := strings.Join(keys, " ")
	many := multi("SET " + keys[0] + " 1")
	for i := range txn.MaxKeys {
		many.Keys = append(many.Keys, kv.Key{Name: strconv.Itoa(i)})
	}
	if _, err := r.Run(r.t.Context(), many, false); !errors.Is(err, txn.ErrTooManyKeys) {
		r.t.Errorf("too many keys: %v", err)
	}
	r.want("0", "EXISTS %s", all)
	r.run(multi(sets...))
	r.want(strings.Repeat(value+" ", 8)+"8", "MGET %s; DEL %[1]s", all)
}
