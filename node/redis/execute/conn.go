package execute

import (
	"context"
	"errors"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/resp"
	"shardkv/node/messaging/blocking"
	"shardkv/node/messaging/pubsub"
	"shardkv/node/redis/clientio"
	"shardkv/node/redis/clients"
	"shardkv/node/redis/command"
	"shardkv/node/redis/introspect"
	"shardkv/node/redis/tracking"
)

// conn is one client connection, served by one goroutine.
type conn struct {
	config *Config
	client *clients.Client
	io     *clientio.Conn
	stats  *introspect.Stats

	checker  checker
	session  session
	pipeline pipeline
	multi    multi
	pushes   pushes
	tracker  *tracking.Client

	functions recentFunctions

	endMonitor context.CancelFunc // nil without MONITOR

	replies    replyMode
	readOnly   bool // READONLY was sent
	caching    bool // CLIENT CACHING applies to the next command
	timedOut   bool // the last blocking command found nothing
	poller     blocking.Poller
	forwarded  bool // it stands for a client of another node, and has no io
	redirected bool // see checkDeparture
	outdated   bool // the node has been replaced since the client connected
	quit       bool // close after the replies so far
}

// newConn keeps its temporaries out of Serve's frame. Go halves the stack of an idle connection
// only if less than a quarter of it is in use.
func newConn(ctx context.Context, config *Config, cl *clients.Client) *conn {
	c := &conn{config: config, client: cl, io: cl.IO, stats: config.Node.Stats, checker: checker{config, cl}}
	c.session.init(ctx, config, cl)
	c.pipeline = pipeline{conn: c, pages: newPageWriter(c)}
	c.multi = multi{account: &c.io.Account, watches: watches{account: &c.io.Account}}
	c.tracker = config.Tracking.NewClient(&c.pushes)
	c.pushes = pushes{node: config.Node, broker: config.Broker, client: cl, tracker: c.tracker}
	cl.Tracker.Store(c.tracker)
	c.setLogin(config.Users.Anonymous())
	return c
}

// Serve executes a client's commands until it or the server ends the connection. The end of
// ctx cuts off the commands in progress.
func Serve(ctx context.Context, config *Config, cl *clients.Client) {
	c := newConn(ctx, config, cl)
	defer c.session.close()
	defer c.multi.end()

	err := c.serve()
	c.stopMonitor()
	c.pushes.stop()
	if broken, ok := errors.AsType[*resp.ProtocolError](err); ok {
		c.stats.ProtocolError()
		c.io.Reply(kv.ErrorReply("ERR " + broken.Error()))
	} else if err != nil && !config.Closing.Load() {
		return
	}
	c.io.Linger(config.Closing.Load())
}

// serve reads and executes batches.
func (c *conn) serve() (err error) {
	var requests []resp.Request
	for err == nil && !c.ended() && !c.config.Closing.Load() {
		c.io.Limit(c.multi.room())
		if requests, err = c.io.Next(requests); err != nil {
			break
		}
		c.outdated = c.config.Outdated != nil && c.config.Outdated(c.session.ctx, c.io.Established)
		c.pushes.pause()
		c.session.awaitCrowd(len(requests))
		c.checkDeparture()
		c.pipeline.run(requests)
		c.pushes.endBatch()
		c.io.EndBatch()
		c.session.endBatch()
		err = c.sendReplies()
		c.pushes.resume()
		requests = emptied(requests)
	}
	return err
}

// ended says that no further command is executed or answered.
func (c *conn) ended() bool { return c.quit || c.session.hungUp.Load() }

// keptCommands is how many commands an idle connection keeps room for.
const keptCommands = 64

// emptied returns a slice for the next batch, and lets go of what the last one held.
func emptied[T any](s []T) []T {
	if cap(s) > keptCommands {
		return nil
	}
	clear(s)
	return s[:0]
}

// withRoom makes room in an empty slice. slices.Grow would round up, perhaps beyond keptCommands.
func withRoom[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, 0, n)
	}
	return s
}

// answer writes replies.
func (c *conn) answer(replies ...kv.Reply) {
	for i := range replies {
		if replies[i].Kind == kv.Error {
			c.stats.Replied(replies[i])
			c.session.noteError(replies[i])
		}
	}
	if c.replies == replyOn || len(replies) == 1 && replies[0].Kind == kv.Push {
		c.io.Reply(replies...)
	} else {
		c.io.Discard(replies...)
	}
}

// handler runs a command whose name, number of arguments and user were checked.
type handler func(c *conn, args [][]byte) kv.Reply

// handlers are found by the full names of package command. EXEC and EVAL have none, since
// the pipeline runs them as transactions, nor has PUBLISH.
var handlers = map[string]handler{
	"auth":                 (*conn).auth,
	"client|caching":       (*conn).clientCaching,
	"client|getredir":      (*conn).clientGetRedir,
	"client|tracking":      (*conn).clientTracking,
	"client|trackinginfo":  (*conn).clientTrackingInfo,
	"client|reply":         (*conn).clientReply,
	"discard":              (*conn).discard,
	"function|kill":        (*conn).scriptKill,
	"hello":                (*conn).hello,
	"monitor":              (*conn).monitor,
	"multi":                (*conn).beginMulti,
	"ping":                 (*conn).ping,
	"quit":                 (*conn).doQuit,
	"readonly":             (*conn).setReadOnly,
	"readwrite":            (*conn).setReadWrite,
	"reset":                (*conn).reset,
	"unwatch":              (*conn).unwatch,
	"wait":                 (*conn).waitNever,
	"waitaof":              (*conn).waitNever,
	"watch":                (*conn).watch,
	"script|exists":        (*conn).scriptExists,
	"script|flush":         (*conn).scriptFlush,
	"script|kill":          (*conn).scriptKill,
	"script|load":          (*conn).scriptLoad,
	"subscribe":            subscribe(pubsub.Channel),
	"psubscribe":           subscribe(pubsub.Pattern),
	"ssubscribe":           subscribe(pubsub.ShardChannel),
	"unsubscribe":          unsubscribe(pubsub.Channel),
	"punsubscribe":         unsubscribe(pubsub.Pattern),
	"sunsubscribe":         unsubscribe(pubsub.ShardChannel),
	"pubsub|channels":      listChannels(pubsub.Channel),
	"pubsub|shardchannels": listChannels(pubsub.ShardChannel),
	"pubsub|numsub":        countSubscribers(pubsub.Channel),
	"pubsub|shardnumsub":   countSubscribers(pubsub.ShardChannel),
	"pubsub|numpat":        (*conn).countPatterns,
}

// handle runs a command that the node answers itself, outside any transaction.
func (c *conn) handle(cmd *command.Command, args [][]byte) kv.Reply {
	if h := handlers[cmd.FullName]; h != nil {
		return h(c, args)
	}
	if h := scopedHandlers[cmd.FullName]; h != nil {
		s := scope{conn: c, ctx: c.session.ctx, db: c.client.DB()}
		defer func() { c.client.SetDB(s.db) }()
		return h(&s, args)
	}
	return c.config.Node.Run(c.client, cmd, args)
}

// runRecorded is handle with statistics and the audit log.
func (c *conn) runRecorded(cmd *command.Command, args [][]byte) kv.Reply {
	c.stats.Audit(c.client, cmd)
	start := c.client.Touch()
	p := c.handle(cmd, args)
	c.stats.Ran(c.client, cmd, args, p, time.Since(start))
	return p
}
