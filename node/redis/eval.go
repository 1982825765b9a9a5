package redis

import (
	"context"
	"errors"
	"strings"

	"shardkv/internal/acl"
	"shardkv/internal/kv"
	"shardkv/node/internal/coordinator"
	"shardkv/node/internal/script"
)

const textNoScript = "NOSCRIPT No matching script. Please use EVAL."

var scriptCommands = []*command{
	evalRow("eval", 0, "2.6.0", "script", "Runs a Lua script as one atomic step."),
	evalRow("evalsha", 0, "2.6.0", "sha1", "Runs a cached script."),
	evalRow("eval_ro", kv.FlagReadOnly, "7.0.0", "script", "Runs a script that may not write."),
	evalRow("evalsha_ro", kv.FlagReadOnly, "7.0.0", "sha1", "Runs a cached script that may not write."),
	v2(row("script", -2, 0, (*conn).unreachable, "scripting", "2.6.0", "", "Commands about the script cache.",
		row("exists", -3, kv.FlagNoScript, (*conn).scriptExists, "scripting", "2.6.0", "sha1 [sha1 ...]", "Tells which scripts are cached on any node."),
		row("flush", -2, kv.FlagNoScript, (*conn).scriptFlush, "scripting", "2.6.0", "[ASYNC | SYNC]", "Empties the cache of every node."),
		row("kill", 2, kv.FlagNoScript|kv.FlagAllowBusy, (*conn).scriptKill, "scripting", "2.6.0", "", "Answers -NOTBUSY: a script ends at its time limit."),
		row("load", 3, kv.FlagNoScript|kv.FlagStale, (*conn).scriptLoad, "scripting", "2.6.0", "script", "Caches a script on every node."),
	)),
}

func evalRow(name string, flags kv.Flags, since, first, summary string) *command {
	cmd := row(name, -3, flags|kv.FlagNoScript|kv.FlagStale|kv.FlagMovableKeys, nil, "scripting", since, first+" numkeys [key ...] [arg ...]", summary)
	cmd.run = func(c *conn, args [][]byte) { c.eval(cmd, args) }
	cmd.inExec = func(s *scope, args [][]byte) kv.Reply {
		call, refusal := s.conn.parseEval(cmd, args)
		if refusal != "" {
			return kv.ErrorReply(refusal)
		}
		return call.run(s)
	}
	return v2(cmd)
}

func (m *command) isEval() bool { return strings.HasPrefix(m.Name, "eval") }

// evalKeys returns the keys that an EVAL declares.
func evalKeys(args [][]byte) (keys [][]byte, refusal string) {
	switch n, ok := integer(args[2]); {
	case !ok:
		return nil, textNotInt
	case n < 0:
		return nil, "ERR Number of keys can't be negative"
	case n > int64(len(args)-3):
		return nil, "ERR Number of keys can't be greater than number of args"
	default:
		return args[3 : 3+n], ""
	}
}

// admitEval checks the declared keys. Each command of the script is checked when it runs.
func (c *conn) admitEval(db uint8, args [][]byte) (keys []kv.Key, err error) {
	declared, _ := evalKeys(args)
	for _, name := range declared {
		if !c.user().CanRead(name) {
			return nil, acl.ErrKey
		}
		if len(name) > kv.MaxKey {
			return nil, errors.New("ERR key exceeds maximum allowed size (" + number(kv.MaxKey) + " bytes)")
		}
		keys = append(keys, kv.Key{DB: db, Name: string(name)})
	}
	return keys, nil
}

// evalCall is a script with its arguments.
type evalCall struct {
	script     *script.Script
	keys, args [][]byte
	readOnly   bool
}

func (c *conn) parseEval(cmd *command, args [][]byte) (call evalCall, refusal string) {
	if call.keys, refusal = evalKeys(args); refusal != "" {
		return call, refusal
	}
	var err error
	if strings.HasPrefix(cmd.Name, "evalsha") {
		call.script = c.server.config.Scripts.Find(c.server.ctx, string(args[1]))
	} else if call.script, err = c.server.config.Scripts.Compile(args[1]); err != nil {
		return call, err.Error()
	}
	readOnly := cmd.Flags.Has(kv.FlagReadOnly)
	switch s := call.script; {
	case s == nil:
		return call, textNoScript
	case s.NoCluster && c.server.config.Redirect:
		return call, "ERR Can not run script on cluster, 'no-cluster' flag is set."
	case s.Shebang && !s.NoWrites && readOnly:
		return call, "ERR Can not execute a script with write flag using *_ro command."
	}
	call.args, call.readOnly = args[3+len(call.keys):], readOnly || call.script.NoWrites
	return call, ""
}

func (c *conn) eval(cmd *command, args [][]byte) {
	keys, err := c.admitEval(c.db, args)
	if err != nil {
		c.refuse(err.Error())
		return
	}
	call, refusal := c.parseEval(cmd, args)
	if refusal != "" {
		c.refuse(refusal)
		return
	}
	var result outcome
	if c.transact(coordinator.Request{Keys: keys, ReadOnly: call.readOnly}, func(s *scope) { result = s.finish(call.run(s)) }) {
		c.deliver(result)
	}
}

func (e evalCall) run(s *scope) kv.Reply {
	config, db := &s.conn.server.config, s.db
	host := &scriptHost{scope: s, eval: e, slot: -1}
	reply, err := e.script.Run(s.ctx, script.Input{Host: host, Keys: e.keys, Args: e.args, Timeout: config.ScriptTimeout, Log: config.Log})
	s.db = db // a SELECT ends with its script
	if err != nil {
		return s.fail(err)
	}
	return reply
}

func (c *conn) scriptLoad(args [][]byte) {
	s, err := c.server.config.Scripts.Load(c.server.ctx, args[2])
	if err != nil {
		c.refuse(err.Error())
		return
	}
	c.writer.BulkString(s.SHA)
}

func (c *conn) scriptExists(args [][]byte) {
	ctx, cancel := context.WithTimeout(c.server.ctx, c.server.config.ScriptTimeout)
	defer cancel()
	c.writer.Array(len(args) - 2)
	for _, sha := range args[2:] {
		if c.server.config.Scripts.Find(ctx, string(sha)) != nil {
			c.writer.Int(1)
		} else {
			c.writer.Int(0)
		}
	}
}

func (c *conn) scriptFlush(args [][]byte) {
	if !isFlushMode(args[2:]) {
		c.refuse("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
		return
	}
	c.server.config.Scripts.Flush(c.server.ctx)
	c.writer.Status("OK")
}

func (c *conn) scriptKill([][]byte) { c.refuse("NOTBUSY No scripts in execution right now.") }
