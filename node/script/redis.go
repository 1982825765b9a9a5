package script

import (
	"context"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"time"

	"shardkv/internal/base/libm"
	"shardkv/internal/kv"
	"shardkv/node/script/lua"
)

const (
	stall         = 100 * time.Millisecond // a slower command waited for the cluster, which is not the script's time
	commandSteps  = 64
	commandLevels = 32  // of Go stack, which each coroutine that calls a command keeps
	maxLogLines   = 100 // of one run
	maxLogBytes   = 1024

	valkeyName    = "server" // of the library redis
	textArguments = "ERR wrong number or type of arguments"
)

var logLevels = []slog.Level{slog.LevelDebug, slog.LevelDebug, slog.LevelInfo, slog.LevelWarn}

func (in *interpreter) openRedis() {
	lib := in.vm.Library("redis", lua.Funcs{
		"call": in.call, "error_reply": in.errorReply, "status_reply": in.statusReply,
		"sha1hex": in.sha1hex, "log": in.log, "setresp": in.setResp, "acl_check_cmd": in.aclCheck,
		"pcall":              func(t *lua.Thread) int { return t.Return(in.toLua(t, in.execute(t))) },
		"replicate_commands": constant(lua.Bool(true)), "set_repl": constant(), "breakpoint": constant(lua.Bool(false)), "debug": constant(),
	})
	in.defineConstants(lib)
	for name, n := range map[string]lua.Number{"REPL_NONE": 0, "REPL_AOF": 1, "REPL_SLAVE": 2, "REPL_REPLICA": 2, "REPL_ALL": 3} {
		lib.Define(name, n)
	}
	in.vm.Globals.Define(valkeyName, lib)
	in.vm.Library("os", lua.Funcs{"clock": clock})
	in.vm.Globals.Meta = lua.NewLibrary(lua.Funcs{"__index": func(t *lua.Thread) int {
		t.Errorf("Script attempted to access nonexistent global variable '%.200s'", t.StringArg(2))
		return 0
	}})
}

var processStart = time.Now()

// clock is os.clock. It gives elapsed seconds, since the process's CPU time would include other clients' work.
func clock(t *lua.Thread) int { return t.Return(lua.Number(time.Since(processStart).Seconds())) }

// defineConstants adds those that the top level of a library has too.
func (in *interpreter) defineConstants(lib *lua.Table) {
	in.redisTables = append(in.redisTables, lib)
	for name, n := range map[string]lua.Number{"LOG_DEBUG": 0, "LOG_VERBOSE": 1, "LOG_NOTICE": 2, "LOG_WARNING": 3} {
		lib.Define(name, n)
	}
}

// nameVersion defines the version of Redis. It changes with an upgrade, which a pooled interpreter may outlast.
func (in *interpreter) nameVersion(version string) {
	if version == in.version {
		return
	}
	in.version = version
	number := 0
	for part := range strings.SplitSeq(version, ".") {
		n, _ := strconv.Atoi(part)
		number = number<<8 | n
	}
	for _, lib := range in.redisTables {
		lib.Define("REDIS_VERSION", lua.String(version))
		lib.Define("REDIS_VERSION_NUM", lua.Number(number))
	}
}

func constant(results ...lua.Value) lua.Native {
	return func(t *lua.Thread) int { return t.Return(results...) }
}

func raise(t *lua.Thread, text string) {
	t.Raise(tagged(t, "err", t.NewString(text)))
}

func (in *interpreter) command(t *lua.Thread) (args [][]byte, refusal string) {
	if t.NumArgs() == 0 {
		return nil, "ERR Please specify at least one argument for this redis lib call"
	}
	args = make([][]byte, t.NumArgs())
	for i := range args {
		switch v := t.Arg(i + 1).(type) {
		case lua.String:
			t.Charge(len(v))
			args[i] = []byte(v)
		case lua.Number:
			args[i] = numberArgument(float64(v))
		default:
			return nil, "ERR Lua redis lib command arguments must be strings or integers"
		}
	}
	return args, ""
}

// numberArgument prints a number for a command: an integer in full, any other with the fewest digits.
func numberArgument(f float64) []byte {
	if n := int64(f); math.Abs(f) <= 1<<62 && float64(n) == f {
		return strconv.AppendInt(nil, n, 10)
	} else if !lua.IsFinite(f) {
		return []byte(lua.Text(lua.Number(f)))
	}
	return []byte(libm.Shortest(f))
}

func (in *interpreter) execute(t *lua.Thread) kv.Reply {
	args, refusal := in.command(t)
	if refusal != "" {
		return kv.ErrorReply(refusal)
	}
	if !t.IsMain() {
		t.Recurse(commandLevels)
	}
	start := time.Now()
	keys := in.keysUsed()
	reply, err := in.Host.Call(args)
	if err != nil {
		t.Abort(err)
	}
	took := time.Since(start)
	fetched := in.keysUsed() > keys
	if fetched || took > stall {
		t.Extend(took)
	}
	if fetched && took > slowAfter/2 { // It has met an election or a lock, which does not make the script slow.
		in.began = in.began.Add(took)
	}
	if !fetched {
		in.spend(int(took / stepTime)) // It may have computed all that time.
	}
	in.stopIfTold()
	t.Step(commandSteps)
	return reply
}

func (in *interpreter) keysUsed() int {
	if in.KeysUsed == nil {
		return 0
	}
	return in.KeysUsed()
}

func (in *interpreter) call(t *lua.Thread) int {
	reply := in.execute(t)
	if reply.Kind == kv.Error {
		raise(t, string(reply.Data))
	}
	return t.Return(in.toLua(t, reply))
}

func (in *interpreter) aclCheck(t *lua.Thread) int {
	args, refusal := in.command(t)
	if refusal != "" {
		raise(t, refusal)
	}
	allowed, known := in.Host.Allows(args)
	if !known {
		raise(t, "ERR Invalid command passed to redis.acl_check_cmd()")
	}
	return t.Return(lua.Bool(allowed))
}

func oneString(t *lua.Thread) bool { return t.NumArgs() == 1 && lua.Type(t.Arg(1)) == "string" }

func (in *interpreter) errorReply(t *lua.Thread) int {
	text := textArguments
	if oneString(t) {
		text = strings.TrimPrefix(lua.CString(t.StringArg(1)), "-")
	}
	code, message, ok := strings.Cut(text, " ")
	if !ok {
		code, message = "ERR", text
	}
	return t.Return(tagged(t, "err", t.NewString(code+" "+strings.Trim(message, "\r\n"))))
}

func (in *interpreter) statusReply(t *lua.Thread) int {
	if !oneString(t) {
		return in.errorReply(t)
	}
	return t.Return(tagged(t, "ok", t.Arg(1)))
}

func (in *interpreter) sha1hex(t *lua.Thread) int {
	if t.NumArgs() != 1 {
		raise(t, "ERR wrong number of arguments")
	}
	return t.Return(t.NewString(digest(t.Append(nil, textOrEmpty(t.Arg(1))))))
}

func textOrEmpty(v lua.Value) string {
	text, _ := lua.ToString(v)
	return text
}

func (in *interpreter) setResp(t *lua.Thread) int {
	version := t.IntArg(1)
	if version != 2 && version != 3 {
		raise(t, "ERR RESP version must be 2 or 3.")
	}
	in.resp3 = version == 3
	return 0
}

func (in *interpreter) log(t *lua.Thread) int {
	if t.NumArgs() < 2 {
		raise(t, "ERR redis.log() requires two arguments or more.")
	}
	level := t.IntArg(1)
	if level < 0 || level >= len(logLevels) {
		raise(t, "ERR Invalid debug level.")
	}
	if in.loading != nil && in.loading.wanted != "" { // FUNCTION LOAD has logged it
		return 0
	}
	if in.logged++; in.logged <= maxLogLines {
		text := textOrEmpty(t.Arg(2))
		for i := 3; i <= t.NumArgs() && len(text) < maxLogBytes; i++ {
			more := textOrEmpty(t.Arg(i))
			text += " " + more[:min(len(more), maxLogBytes)]
		}
		in.Log.Log(context.Background(), logLevels[level], "script log", "text", text[:min(len(text), maxLogBytes)])
	}
	return 0
}
