package execute

import (
	"slices"

	"shardkv/internal/kv"
	"shardkv/node/redis/command"
	"shardkv/node/redis/reply"
	"shardkv/node/redis/tracking"
)

// clientTracking is CLIENT TRACKING ON | OFF [REDIRECT id] [PREFIX prefix ...] [BCAST] [OPTIN] [OPTOUT] [NOLOOP].
func (c *conn) clientTracking(args [][]byte) kv.Reply {
	options, refusal := c.trackingOptions(args[3:])
	switch {
	case refusal.Kind == kv.Error:
		return refusal
	case kv.IsWord(args[2], "OFF"):
		c.stopTracking()
		return reply.OK
	case !kv.IsWord(args[2], "ON"):
		return reply.Syntax
	}
	if !c.config.Tracking.Available() {
		return kv.ErrorReply("ERR this server has no change stream: turn off the client's cache")
	} else if err := c.tracker.Start(options); err != nil {
		return reply.Error(err)
	}
	c.config.Tracking.Wait(c.session.ctx)
	return reply.OK
}

func (c *conn) trackingOptions(args [][]byte) (o tracking.Options, refusal kv.Reply) {
	for i := 0; i < len(args) && refusal.Kind != kv.Error; i++ {
		switch word, more := args[i], i+1 < len(args); {
		case kv.IsWord(word, "REDIRECT") && more:
			i++
			refusal = c.redirectTracking(&o, args[i])
		case kv.IsWord(word, "PREFIX") && more:
			i++
			o.Prefixes = append(o.Prefixes, string(args[i]))
		case kv.IsWord(word, "BCAST"):
			o.Broadcast = true
		case kv.IsWord(word, "OPTIN"):
			o.OptIn = true
		case kv.IsWord(word, "OPTOUT"):
			o.OptOut = true
		case kv.IsWord(word, "NOLOOP"):
			o.NoLoop = true
		default:
			refusal = reply.Syntax
		}
	}
	return o, refusal
}

func (c *conn) redirectTracking(o *tracking.Options, arg []byte) (refusal kv.Reply) {
	if o.Redirect != nil {
		return kv.ErrorReply("ERR A client can only redirect to a single other client")
	}
	id, ok := kv.ParseInt(arg)
	if !ok {
		return reply.NotInt
	}
	to := c.config.Clients.Find(id)
	if to == nil || to.Tracker.Load() == nil {
		return kv.ErrorReply("ERR The client ID you want redirect to does not exist on this node: open both connections to the same node")
	}
	if to.Login.Load() == nil || to.User().Name != c.client.User().Name { // it would learn the names of keys
		return kv.ErrorReply("ERR The client you want redirect to has another user: log both connections in as the same")
	}
	o.Redirect, o.RedirectID = to.Tracker.Load(), id
	return refusal
}

func (c *conn) stopTracking() {
	c.tracker.Stop()
	c.caching = false
}

func (c *conn) clientCaching(args [][]byte) kv.Reply {
	switch o, yes := c.tracker.Options(), kv.IsWord(args[2], "YES"); {
	case o == nil:
		return kv.ErrorReply("ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled")
	case !yes && !kv.IsWord(args[2], "NO"):
		return reply.Syntax
	case yes && !o.OptIn:
		return kv.ErrorReply("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	case !yes && !o.OptOut:
		return kv.ErrorReply("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
	}
	c.caching = true
	return reply.OK
}

func (c *conn) clientGetRedir([][]byte) kv.Reply {
	if o := c.tracker.Options(); o != nil {
		return reply.Int(o.RedirectID)
	}
	return reply.Int(-1)
}

func (c *conn) clientTrackingInfo([][]byte) kv.Reply {
	o, broken := c.tracker.State()
	flags := []string{"on"}
	if o == nil {
		o, flags = new(tracking.Options), []string{"off"}
	}
	for _, flag := range []struct {
		name string
		set  bool
	}{
		{"bcast", o.Broadcast}, {"optin", o.OptIn}, {"caching-yes", o.OptIn && c.caching}, {"optout", o.OptOut},
		{"caching-no", o.OptOut && c.caching}, {"noloop", o.NoLoop}, {"broken_redirect", broken},
	} {
		if flag.set {
			flags = append(flags, flag.name)
		}
	}
	text := reply.Text
	return reply.Map(text("flags"), reply.Set(reply.Each(flags, text)...), text("redirect"), c.clientGetRedir(nil), text("prefixes"), reply.List(o.Prefixes, text))
}

// endCommand lets CLIENT CACHING lapse after the next command, or the next transaction. As in
// Redis, another CLIENT command does not count.
func (c *conn) endCommand(args [][]byte) {
	if c.caching && !c.multi.open && (len(args) == 0 || !kv.IsWord(args[0], "CLIENT")) {
		c.caching = false
	}
}

// tracked says whether the reads of a command are tracked, and when it was admitted.
type tracked struct {
	on    bool
	since tracking.Time
}

// tracks is called when a command is admitted.
func (c *conn) tracks() tracked {
	o := c.tracker.Options()
	if o == nil || o.OptIn && !c.caching || o.OptOut && c.caching {
		return tracked{}
	}
	return tracked{true, c.config.Tracking.Now()}
}

// tracksTransaction is tracks for an EXEC or a script. A queued CLIENT CACHING runs only after
// the commit, so it makes all reads count.
func (c *conn) tracksTransaction(tx *transaction) tracked {
	if c.tracker.Options() != nil && slices.ContainsFunc(tx.queue, func(k call) bool { return isCaching(k.cmd) }) {
		return tracked{true, c.config.Tracking.Now()}
	}
	return c.tracks()
}

func isCaching(cmd *command.Command) bool { return cmd.FullName == "client|caching" }

// track registers the keys of a command that only reads.
func (c *conn) track(cmd kv.Command, t tracked) {
	if t.on && cmd.Has(kv.FlagReadOnly) && cmd.DB != kv.FunctionDB {
		c.tracker.Track(cmd.Keys(), t.since)
	}
}

// invalidate tells this node's tracking clients of commands that may have written, before
// their writer is answered.
func (c *conn) invalidate(cmds []kv.Command, replies []kv.Reply) {
	if !c.config.Tracking.Active() {
		return
	}
	for i, cmd := range cmds {
		if cmd.IsWrite() && replies[i].Kind != kv.Error {
			for _, key := range cmd.Keys() {
				c.config.Tracking.Written(key, cmd.Origin)
			}
		}
	}
}

// invalidateWritten is invalidate for a transaction that has committed.
func (c *conn) invalidateWritten(keys map[kv.Key]bool) {
	if c.config.Tracking.Active() {
		for key := range keys {
			if key.DB != kv.FunctionDB {
				c.config.Tracking.Written([]byte(key.Name), c.tracker.Origin())
			}
		}
	}
}

// options returns how the connection's commands on data are executed. What may be cached
// is never read stale, since its invalidation may have passed.
func (c *conn) options() Options {
	ordered := !c.config.Redirect && !c.config.ShardOrder.Load()
	if c.readOnly && c.tracker.Options() != nil {
		return Options{Ordered: ordered}
	}
	return Options{Redirect: c.config.Redirect, ReadOnly: c.readOnly, Ordered: ordered}
}
