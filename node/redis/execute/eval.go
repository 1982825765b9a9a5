//lint:file-ignore ST1005 Clients get these errors in the words of Redis.

package execute

import (
	"context"
	"errors"
	"strings"

	"shardkv/internal/kv"
	"shardkv/node/redis/command"
	"shardkv/node/redis/introspect"
	"shardkv/node/redis/reply"
	"shardkv/node/router/coordinator"
	"shardkv/node/script"
)

var errNoScript = errors.New("NOSCRIPT No matching script. Please use EVAL.")

// evalCall is a script or a function with its arguments.
type evalCall struct {
	name       string // the digest of a script, or the name of a function
	code       func(context.Context, script.Input) (kv.Reply, error)
	source     string // of the script, or of the function's library
	flags      script.Flags
	keys, args [][]byte
	readOnly   bool
	missing    bool     // see missingScript
	predicted  []string // keys that it will probably use, if it declares none
}

func parseEval(ctx context.Context, config *Config, cmd *command.Command, args [][]byte) (*evalCall, error) {
	keys, err := command.EvalKeys(args)
	if err != nil {
		return nil, err
	}
	var s *script.Script
	if strings.HasPrefix(cmd.Name, "evalsha") {
		s = config.Scripts.Find(ctx, string(args[1]))
	} else if s, err = config.Scripts.Compile(args[1]); err != nil {
		return nil, err
	}
	if s == nil {
		return nil, errNoScript
	}
	e := &evalCall{name: s.SHA, code: s.Run, source: s.Source(), flags: s.Flags, keys: keys}
	return e, e.bind(config, cmd, args)
}

// bind takes the arguments behind the keys, and checks that the flags allow the command.
func (e *evalCall) bind(config *Config, cmd *command.Command, args [][]byte) error {
	readOnly := cmd.Flags.Has(kv.FlagReadOnly)
	switch s := e.flags; {
	case s.NoCluster && config.Redirect:
		return errors.New("ERR Can not run script on cluster, 'no-cluster' flag is set.")
	case s.Shebang && !s.NoWrites && readOnly:
		return errors.New("ERR Can not execute a script with write flag using *_ro command.")
	}
	e.args, e.readOnly = args[3+len(e.keys):], readOnly || e.flags.NoWrites
	return nil
}

// evalTransaction is EVAL or FCALL, up to its execution.
func (c *conn) evalTransaction(cmd *command.Command, args [][]byte) (*transaction, error) {
	tx, err := c.parseTransaction(cmd, args)
	if err != nil || tx.script == nil || tx.script.readOnly || c.config.Redirect {
		return tx, err
	}
	if e := tx.script; len(e.keys) == 0 {
		tx.expect(c.client.DB(), c.config.advisor.Predict(e.name, e.args))
	}
	c.config.advisor.NoteScript(tx.request.Keys, c.client.ID)
	return tx, nil
}

// expect has a script queue for keys that it has not declared.
func (tx *transaction) expect(db uint8, keys []string) {
	for _, name := range keys {
		tx.script.predicted = append(tx.script.predicted, name)
		tx.request.Keys = append(tx.request.Keys, kv.Key{DB: db, Name: name})
	}
}

func (c *conn) parseTransaction(cmd *command.Command, args [][]byte) (*transaction, error) {
	keys := declaredKeys(c.client.DB(), args)
	var e *evalCall
	var err error
	if !cmd.IsFCall() {
		e, err = parseEval(c.session.ctx, c.config, cmd, args)
	} else if set, unread := c.functions.get(c); unread != nil {
		return &transaction{refusal: unread}, nil
	} else {
		e, err = parseFCall(set, c.config, cmd, args)
	}
	if err != nil {
		return nil, err
	}
	return &transaction{script: e, request: coordinator.Request{Keys: keys, ReadOnly: e.readOnly}}, nil
}

// eval runs a script that was queued.
func (s *scope) eval(cmd *command.Command, args [][]byte) kv.Reply {
	e, err := parseEval(s.ctx, s.conn.config, cmd, args)
	if err != nil {
		s.alive() // a search that was cut short proves nothing
		return reply.Error(err)
	}
	return e.run(s)
}

func (e *evalCall) run(s *scope) kv.Reply {
	config, db := s.conn.config, s.db
	host := &scriptHost{scope: s, eval: e, slot: -1}
	s.tx.Expect(reply.List(e.args[:min(len(e.args), kv.MaxTxKeys)], kv.BulkReply))
	input := config.scriptInput()
	input.Host = host
	input.Keys = e.keys
	input.Args = e.args
	input.KeysUsed = s.keysUsed
	input.Expect = s.tx.Expect
	input.Progress = s.tx.Progress
	input.Err = s.checkWalkTime
	p, err := e.code(s.ctx, input)
	s.db = db // a SELECT ends with its script
	if err != nil {
		return s.fail(err)
	}
	if len(host.used) > 0 {
		config.advisor.Learn(e.name, e.args, host.used)
	}
	return p
}

// scriptInput returns what all runs of scripts and libraries have in common.
func (config *Config) scriptInput() script.Input {
	return script.Input{Timeout: config.ScriptTimeout, Log: config.Log, Version: introspect.RedisVersion, Scheduler: &config.Scripts.Scheduler}
}

func (c *conn) scriptLoad(args [][]byte) kv.Reply {
	s, err := c.config.Scripts.Load(c.session.ctx, args[2])
	if err != nil {
		return reply.Error(err)
	}
	return reply.Text(s.SHA)
}

func (c *conn) scriptExists(args [][]byte) kv.Reply {
	ctx, cancel := context.WithTimeout(c.session.ctx, c.config.ScriptTimeout)
	defer cancel()
	return reply.List(args[2:], func(sha []byte) kv.Reply { return kv.FlagReply(c.config.Scripts.Find(ctx, string(sha)) != nil) })
}

func (c *conn) scriptFlush(args [][]byte) kv.Reply {
	if !isFlushMode(args[2:]) {
		return kv.ErrorReply("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
	}
	c.config.Scripts.Flush(c.session.ctx)
	return reply.OK
}

func (c *conn) scriptKill([][]byte) kv.Reply {
	if c.config.Scripts.Scheduler.Kill() {
		return reply.OK
	}
	return kv.ErrorReply("NOTBUSY No scripts in execution right now.")
}
