package script

import (
	"context"
	"log/slog"
	"strings"
	"time"

	lua "github.com/yuin/gopher-lua"

	"shardkv/internal/kv"
	"shardkv/internal/kv/zset"
	"shardkv/node/internal/script/sandbox"
)

const (
	stall        = 100 * time.Millisecond // a slower command waited for the cluster, which is not the script's time
	commandSteps = 64
	maxLogLines  = 100 // of one run
	maxLogBytes  = 1024

	textArguments = "ERR wrong number or type of arguments"
)

var logLevels = []slog.Level{slog.LevelDebug, slog.LevelDebug, slog.LevelInfo, slog.LevelWarn}

func (in *interpreter) openRedis() {
	lib := in.Library("redis", sandbox.Funcs{
		"call": in.call, "error_reply": in.errorReply, "status_reply": in.statusReply,
		"sha1hex": in.sha1hex, "log": in.log, "setresp": in.setResp, "acl_check_cmd": in.aclCheck,
		"pcall":              func(l *lua.LState) int { return sandbox.Return(l, in.toLua(in.execute(l))) },
		"replicate_commands": constant(lua.LTrue), "set_repl": constant(), "breakpoint": constant(lua.LFalse), "debug": constant(),
	})
	for name, n := range map[string]lua.LNumber{
		"LOG_DEBUG": 0, "LOG_VERBOSE": 1, "LOG_NOTICE": 2, "LOG_WARNING": 3, "REDIS_VERSION_NUM": 0x070200,
		"REPL_NONE": 0, "REPL_AOF": 1, "REPL_SLAVE": 2, "REPL_REPLICA": 2, "REPL_ALL": 3,
	} {
		lib.RawSetString(name, n)
	}
	lib.RawSetString("REDIS_VERSION", lua.LString("7.2.0"))
	pcall := in.Globals.RawGetString("pcall").(*lua.LFunction)
	pcall.GFunction = withErrorText(pcall.GFunction)
}

// withErrorText makes pcall return the text of an error table, as Redis's does.
func withErrorText(pcall lua.LGFunction) lua.LGFunction {
	return func(l *lua.LState) int {
		n := pcall(l)
		if text := errorField(l.Get(-1)); text != "" && l.Get(-n) == lua.LFalse {
			l.Replace(-1, lua.LString(text))
		}
		return n
	}
}

func constant(results ...lua.LValue) lua.LGFunction {
	return func(l *lua.LState) int { return sandbox.Return(l, results...) }
}

func (in *interpreter) raise(l *lua.LState, text string) {
	l.Error(in.tagged("err", lua.LString(text)), 0)
}

func (in *interpreter) command(l *lua.LState) (args [][]byte, refusal string) {
	if l.GetTop() == 0 {
		return nil, "ERR Please specify at least one argument for this redis lib call"
	}
	args = make([][]byte, l.GetTop())
	for i := range args {
		switch v := l.Get(i + 1).(type) {
		case lua.LString:
			args[i] = in.Append([]byte{}, string(v))
		case lua.LNumber:
			args[i] = zset.FormatDouble(float64(v))
		default:
			return nil, "ERR Lua redis lib command arguments must be strings or integers"
		}
	}
	return args, ""
}

func (in *interpreter) execute(l *lua.LState) kv.Reply {
	args, refusal := in.command(l)
	if refusal != "" {
		return kv.ErrorReply(refusal)
	}
	start := time.Now()
	reply, err := in.Host.Call(args)
	if err != nil {
		in.Abort(err)
	}
	if took := time.Since(start); took > stall {
		in.Extend(took)
	}
	in.Step(commandSteps)
	return reply
}

func (in *interpreter) call(l *lua.LState) int {
	reply := in.execute(l)
	if reply.Kind == kv.Error {
		in.raise(l, string(reply.Data))
	}
	return sandbox.Return(l, in.toLua(reply))
}

func (in *interpreter) aclCheck(l *lua.LState) int {
	args, refusal := in.command(l)
	if refusal != "" {
		in.raise(l, refusal)
	}
	allowed, known := in.Host.Allows(args)
	if !known {
		in.raise(l, "ERR Invalid command passed to redis.acl_check_cmd()")
	}
	return sandbox.Return(l, lua.LBool(allowed))
}

func oneString(l *lua.LState) bool { return l.GetTop() == 1 && l.Get(1).Type() == lua.LTString }

func (in *interpreter) errorReply(l *lua.LState) int {
	text := strings.TrimPrefix(l.ToString(1), "-")
	if !oneString(l) {
		text = textArguments
	} else if !strings.Contains(text, " ") {
		in.ChargeString(len(text))
		text = "ERR " + text
	}
	return sandbox.Return(l, in.tagged("err", lua.LString(strings.TrimRight(text, "\r\n"))))
}

func (in *interpreter) statusReply(l *lua.LState) int {
	if !oneString(l) {
		return in.errorReply(l)
	}
	return sandbox.Return(l, in.tagged("ok", l.Get(1)))
}

func (in *interpreter) sha1hex(l *lua.LState) int {
	if l.GetTop() != 1 {
		in.raise(l, "ERR wrong number of arguments")
	}
	return sandbox.Return(l, lua.LString(digest(in.Append(nil, textOrEmpty(l.Get(1))))))
}

func textOrEmpty(v lua.LValue) string {
	if !lua.LVCanConvToString(v) {
		return ""
	}
	return sandbox.Text(v)
}

func (in *interpreter) setResp(l *lua.LState) int {
	version := sandbox.IntArg(l, 1)
	if version != 2 && version != 3 {
		in.raise(l, "ERR RESP version must be 2 or 3.")
	}
	in.resp3 = version == 3
	return 0
}

func (in *interpreter) log(l *lua.LState) int {
	if l.GetTop() < 2 {
		in.raise(l, "ERR redis.log() requires two arguments or more.")
	}
	level := sandbox.IntArg(l, 1)
	if level < 0 || level >= len(logLevels) {
		in.raise(l, "ERR Invalid debug level.")
	}
	if in.logged++; in.logged <= maxLogLines {
		text := textOrEmpty(l.Get(2))
		for i := 3; i <= l.GetTop() && len(text) < maxLogBytes; i++ {
			text += " " + textOrEmpty(l.Get(i))
		}
		in.Log.Log(context.Background(), logLevels[level], "script log", "text", text[:min(len(text), maxLogBytes)])
	}
	return 0
}
