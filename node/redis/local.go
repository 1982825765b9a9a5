package redis

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"

	"shardkv/internal/kv"
)

// Texts of errors, as Redis 7 words them.
const (
	textNoAuth    = "NOAUTH Authentication required."
	textWrongPass = "WRONGPASS invalid username-password pair or user is disabled."
	textSyntax    = "ERR syntax error"
	textNotInt    = "ERR value is not an integer or out of range"
	textHTTP      = "ERR this port speaks the Redis protocol, not HTTP"
	textNoPass    = "ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?"
	textHelloAuth = "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time"
	textName      = "ERR Client names cannot contain spaces, newlines or special characters."
)

// quoted is how much of what a client sent an error repeats, in bytes.
const quoted = 128

// local answers a command that does not go to the Backend, or refuses it.
func (c *conn) local(cmd *command, args [][]byte) {
	switch {
	case cmd == nil && crossProtocol(args[0]):
		c.quit = true
		c.refuse(textHTTP)
		return
	case !c.authed && (cmd == nil || !cmd.Flags.Has(kv.FlagNoAuth)):
		c.reject(cmd, textNoAuth)
		return
	case cmd == nil:
		_, err := kv.Parse(args) // knows the words
		c.refuse(err.Error())
		return
	}
	start := time.Now()
	c.shown.last.Store(&cmd.Name)
	c.shown.active.Store(start.Sub(c.server.started).Milliseconds())
	c.dispatch(cmd, args)
	if seen := c.server.metrics.local[cmd]; seen != nil {
		seen.Observe(time.Since(start).Seconds())
	}
}

// dispatch finds the subcommand, if any, checks the arguments and the user, and runs it.
func (c *conn) dispatch(cmd *command, args [][]byte) {
	target := cmd
	if len(cmd.subs) > 0 && len(args) > 1 {
		if strings.EqualFold(string(args[1]), "help") && len(args) == 2 {
			target = helpRow(cmd)
		} else if target = cmd.sub(args[1]); target == nil {
			c.refuse(fmt.Sprintf("ERR unknown subcommand '%.*s'. Try %s HELP.", quoted, args[1], strings.ToUpper(cmd.Name)))
			return
		}
		c.shown.last.Store(&target.fullName)
	}
	if !target.Takes(len(args)) {
		c.rejectArity(target)
		return
	}
	if err := c.available(cmd); err != nil {
		c.reject(target, err.Error())
		return
	}
	if c.refuseWhileSubscribed(target) {
		return
	}
	if c.inMulti && !target.Flags.Has(kv.FlagEndsMulti) {
		c.enqueue(target, args)
		return
	}
	if err := c.authorize(target, args); err != nil {
		c.reject(target, err.Error())
		return
	}
	c.audit(target)
	c.runRecorded(target, args)
}

func (c *conn) rejectArity(cmd *command) {
	prefix := "ERR "
	if cmd.fullName == "exec" {
		c.endMulti()
		prefix = textAbortBecause
	}
	c.reject(cmd, prefix+"wrong number of arguments for '"+cmd.fullName+"' command")
}

// helpRow returns the HELP subcommand of a container.
func helpRow(cmd *command) *command {
	return &command{Spec: kv.Spec{Arity: 2}, fullName: cmd.fullName, run: func(c *conn, _ [][]byte) { c.help(cmd) }}
}

// unreachable stands for a container without a subcommand, which its arity
// refuses.
func (c *conn) unreachable([][]byte) { c.refuse(textSyntax) }

// crossProtocol says that a browser was made to speak to this port.
func crossProtocol(name []byte) bool {
	return strings.EqualFold(string(name), "post") || strings.EqualFold(string(name), "host:")
}

func (c *conn) help(cmd *command) {
	c.writer.Array(1 + 2*len(cmd.subs))
	c.writer.Status(strings.ToUpper(cmd.Name) + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:")
	for _, s := range cmd.subs {
		c.writer.Status(strings.ToUpper(s.Name))
		c.writer.Status("    " + s.Doc.Summary)
	}
}

func (c *conn) ping(args [][]byte) {
	if c.pushOnly() && len(args) <= 2 {
		c.writer.Array(2)
		c.writer.BulkString("pong")
		c.writer.Bulk(bytes.Join(args[1:], nil))
		return
	}
	switch len(args) {
	case 1:
		c.writer.Status("PONG")
	case 2:
		c.writer.Bulk(args[1])
	default:
		c.refuse("ERR wrong number of arguments for 'ping' command")
	}
}

func (c *conn) echo(args [][]byte) { c.writer.Bulk(args[1]) }

func (c *conn) doQuit([][]byte) {
	c.unsubscribeAll()
	c.quit = true
	c.writer.Status("OK")
}

func (c *conn) time([][]byte) {
	now := c.server.config.Now()
	c.writer.Array(2)
	c.writer.BulkString(strconv.FormatInt(now.Unix(), 10))
	c.writer.BulkString(strconv.Itoa(now.Nanosecond() / 1000))
}

// integer reads a number in the one form that Redis accepts: no plus sign, no
// zeros in front.
func integer(p []byte) (int64, bool) {
	n, err := strconv.ParseInt(string(p), 10, 64)
	return n, err == nil && number(n) == string(p)
}

func (c *conn) setReadOnly([][]byte) {
	c.readOnly = true
	c.writer.Status("OK")
}

func (c *conn) setReadWrite([][]byte) {
	c.readOnly = false
	c.writer.Status("OK")
}

func (c *conn) reset([][]byte) {
	c.unsubscribeAll()
	c.readOnly = false
	c.endMulti()
	c.setDB(0)
	c.setProtocol(2)
	c.setLogin(c.server.config.Users.Anonymous())
	c.relabel(func(l *label) { l.name = "" })
	c.writer.Status("RESET")
}

func (c *conn) setProtocol(version int) {
	c.writer.SetProtocol(version)
	c.shown.resp3.Store(version == 3)
}

// hello is HELLO [version [AUTH user password] [SETNAME name]]. Nothing changes
// unless all of it is accepted.
func (c *conn) hello(args [][]byte) {
	version, name, login := c.writer.Protocol(), []byte(nil), c.shown.login.Load()
	if len(args) > 1 {
		n, ok := integer(args[1])
		if !ok {
			c.refuse("ERR Protocol version is not an integer or out of range")
			return
		}
		if n != 2 && n != 3 {
			c.refuse("NOPROTO unsupported protocol version")
			return
		}
		version = int(n)
	}
	for i := 2; i < len(args); i++ {
		switch more := len(args) - i - 1; {
		case strings.EqualFold(string(args[i]), "auth") && more >= 2:
			if login = c.server.config.Users.Authenticate(string(args[i+1]), string(args[i+2])); login == nil {
				c.refuse(textWrongPass)
				return
			}
			i += 2
		case strings.EqualFold(string(args[i]), "setname") && more >= 1:
			if name = args[i+1]; !printable(name) {
				c.refuse(textName)
				return
			}
			i++
		default:
			c.refuse(fmt.Sprintf("ERR Syntax error in HELLO option '%.*s'", quoted, args[i]))
			return
		}
	}
	if login == nil {
		c.refuse(textHelloAuth)
		return
	}
	c.setLogin(login)
	if name != nil {
		c.relabel(func(l *label) { l.name = string(name) })
	}
	c.setProtocol(version)
	c.writeHello(version)
}

func (c *conn) writeHello(version int) {
	w := c.writer
	w.Map(7)
	w.BulkString("server")
	w.BulkString("redis")
	w.BulkString("version")
	w.BulkString(redisVersion)
	w.BulkString("proto")
	w.Int(int64(version))
	w.BulkString("id")
	w.Int(c.id)
	w.BulkString("mode")
	w.BulkString(c.server.mode())
	w.BulkString("role")
	w.BulkString("master")
	w.BulkString("modules")
	w.Array(0)
}

// mode is what a node says it is: with redirects clients should follow the
// cluster protocol; without, one address is all they need.
func (s *Server) mode() string {
	if s.config.Redirect {
		return "cluster"
	}
	return "standalone"
}
