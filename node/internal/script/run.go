package script

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	lua "github.com/yuin/gopher-lua"

	"shardkv/internal/kv"
	"shardkv/node/internal/script/lualib"
	"shardkv/node/internal/script/sandbox"
)

// Host executes the commands of a script.
type Host interface {
	// Call runs a command. An error aborts the script.
	Call(args [][]byte) (kv.Reply, error)
	// Allows says whether the user may run a command, and whether it exists.
	Allows(args [][]byte) (allowed, known bool)
}

// Input is what one run is given.
type Input struct {
	Host       Host
	Keys, Args [][]byte
	Timeout    time.Duration
	Log        *slog.Logger
}

// interpreter is a VM with Redis's libraries.
type interpreter struct {
	*sandbox.VM
	run
}

// run is the state that ends with a script.
type run struct {
	Input
	resp3     bool
	logged    int
	replySize int
}

var interpreters = sync.Pool{New: func() any {
	in := &interpreter{VM: sandbox.New()}
	lualib.OpenBit(in.VM)
	lualib.OpenJSON(in.VM)
	lualib.OpenMsgpack(in.VM)
	lualib.OpenStruct(in.VM)
	in.openRedis()
	return in
}}

// Run executes the script. An error that it raises is a reply. A returned error means
// that it was aborted and that its writes must be discarded.
func (s *Script) Run(ctx context.Context, input Input) (reply kv.Reply, err error) {
	in := interpreters.Get().(*interpreter)
	defer interpreters.Put(in)
	err = in.Run(ctx, input.Timeout, func(l *lua.LState) {
		defer in.reset()
		in.Input = input
		in.Globals.RawSetString("KEYS", in.list(input.Keys))
		in.Globals.RawSetString("ARGV", in.list(input.Args))
		l.Push(in.Load(s.proto))
		l.Call(0, 1)
		reply = in.toReply(l.Get(-1), 1)
	})
	if raised, ok := errors.AsType[*sandbox.Error](err); ok {
		text := cmp.Or(errorField(raised.Value), "ERR "+raised.Error())
		return kv.ErrorReply(fmt.Sprintf("%s script: %s, on @%s.", text, s.SHA, raised.Position)), nil
	}
	return reply, err
}

func (in *interpreter) reset() {
	in.run = run{}
	in.Globals.RawSetString("KEYS", lua.LNil)
	in.Globals.RawSetString("ARGV", lua.LNil)
}

func (in *interpreter) list(items [][]byte) *lua.LTable {
	t := in.NewTable(len(items), 0)
	for _, item := range items {
		t.Append(lua.LString(item))
	}
	return t
}
