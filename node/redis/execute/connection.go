package execute

import (
	"bytes"
	"fmt"
	"strings"

	"shardkv/internal/kv"
	"shardkv/node/access/acl"
	"shardkv/node/redis/clients"
	"shardkv/node/redis/introspect"
	"shardkv/node/redis/reply"
)

// Replies, as Redis 7 words them.
var (
	replyWrongPass = kv.ErrorReply("WRONGPASS invalid username-password pair or user is disabled.")
	replyNoPass    = kv.ErrorReply("ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?")
	replyHelloAuth = kv.ErrorReply("NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time")
)

func (c *conn) ping(args [][]byte) kv.Reply {
	switch {
	case len(args) > 2:
		return kv.ErrorReply("ERR wrong number of arguments for 'ping' command")
	case pushOnly(c.client):
		return kv.ArrayOf(reply.Text("pong"), kv.BulkReply(bytes.Join(args[1:], nil)))
	case len(args) == 2:
		return kv.BulkReply(args[1])
	}
	return kv.StatusReply("PONG")
}

func (c *conn) doQuit([][]byte) kv.Reply {
	c.stopMonitor()
	c.pushes.unsubscribeAll()
	c.stopTracking()
	c.quit = true
	return reply.OK
}

func (c *conn) setReadOnly([][]byte) kv.Reply {
	c.readOnly = true
	return reply.OK
}

func (c *conn) setReadWrite([][]byte) kv.Reply {
	c.readOnly = false
	return reply.OK
}

// replyMode is what CLIENT REPLY has chosen. Pushes are sent in every mode.
type replyMode uint8

const (
	replyOn replyMode = iota
	replyOff
	replySkipNext
	replySkipThis
)

func (c *conn) clientReply(args [][]byte) kv.Reply {
	switch mode := args[2]; {
	case kv.IsWord(mode, "ON"):
		c.replies = replyOn
	case kv.IsWord(mode, "OFF"):
		c.replies = replyOff
	case !kv.IsWord(mode, "SKIP"):
		return reply.Syntax
	case c.replies != replyOff:
		c.replies = replySkipNext
	}
	return reply.OK
}

func (c *conn) reset([][]byte) kv.Reply {
	c.stopMonitor()
	c.pushes.unsubscribeAll()
	c.stopTracking()
	c.readOnly, c.replies = false, replyOn
	c.multi.end()
	c.client.SetDB(0)
	c.client.NoTouch.Store(false)
	c.setProtocol(2)
	c.setLogin(c.config.Users.Anonymous())
	c.client.Relabel(func(l *clients.Label) { l.Name = "" })
	return kv.StatusReply("RESET")
}

func (c *conn) setProtocol(version int) {
	c.io.Writer.SetProtocol(version)
	c.client.RESP3.Store(version == 3)
}

// setLogin changes the connection's user; nil logs it out.
func (c *conn) setLogin(login *acl.Login) {
	c.client.Login.Store(login)
	c.io.Unauthenticated(login == nil)
	if login.Revoked() { // just now, when the search for its connections could not yet find this one
		c.io.Interrupt()
	}
}

func (c *conn) auth(args [][]byte) kv.Reply {
	users, name := c.config.Users, acl.DefaultName
	switch {
	case len(args) > 3:
		return reply.Syntax
	case len(args) == 3:
		name = string(args[1])
	case !users.Protected():
		return replyNoPass
	}
	login, refusal := c.authenticate(name, string(args[len(args)-1]))
	if login == nil {
		return refusal
	}
	c.setLogin(login)
	return reply.OK
}

// authenticate returns the login that a password proves, or else nil and the reply.
func (c *conn) authenticate(name, password string) (*acl.Login, kv.Reply) {
	if err := c.config.Node.AwaitUser(c.session.ctx, name); err != nil {
		return nil, reply.Errorf("LOADING %v", err) // Clients try again after this, but give up after WRONGPASS.
	}
	login := c.config.Users.Authenticate(name, password)
	if login == nil {
		c.config.Node.LogDenial(c.client, c.multi.context(), &acl.Denial{User: fmt.Sprintf("%.256s", name), Reason: acl.ReasonAuth, Object: "AUTH"})
		return nil, replyWrongPass
	}
	return login, kv.Reply{}
}

// hello is HELLO [version [AUTH user password] [SETNAME name]]. Nothing changes
// unless all of it is accepted.
func (c *conn) hello(args [][]byte) kv.Reply {
	protocol, name, login := c.client.Protocol(), []byte(nil), c.client.Login.Load()
	if len(args) > 1 {
		n, ok := kv.ParseInt(args[1])
		if !ok {
			return kv.ErrorReply("ERR Protocol version is not an integer or out of range")
		}
		if n != 2 && n != 3 {
			return kv.ErrorReply("NOPROTO unsupported protocol version")
		}
		protocol = int(n)
	}
	for i := 2; i < len(args); i++ {
		switch more := len(args) - i - 1; {
		case strings.EqualFold(string(args[i]), "auth") && more >= 2:
			var refusal kv.Reply
			if login, refusal = c.authenticate(string(args[i+1]), string(args[i+2])); login == nil {
				return refusal
			}
			i += 2
		case strings.EqualFold(string(args[i]), "setname") && more >= 1:
			if name = args[i+1]; !clients.Printable(name) {
				return clients.BadName
			}
			i++
		default:
			return reply.Errorf("ERR Syntax error in HELLO option '%.*s'", reply.Quoted, args[i])
		}
	}
	if login == nil {
		return replyHelloAuth
	}
	c.setLogin(login)
	if name != nil {
		c.client.Relabel(func(l *clients.Label) { l.Name = string(name) })
	}
	c.setProtocol(protocol)
	text := reply.Text
	fields := []kv.Reply{
		text("server"), text("redis"), text("version"), text(introspect.RedisVersion), text("proto"), reply.Int(protocol),
		text("id"), reply.Int(c.client.ID),
	}
	if c.client.AtSentinelPort {
		fields = append(fields, text("mode"), text("sentinel"))
	} else {
		fields = append(fields, text("mode"), text(c.config.Node.Mode()), text("role"), text("master"))
	}
	return reply.Map(append(fields, text("modules"), kv.ArrayOf())...)
}
