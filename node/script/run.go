package script

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"shardkv/internal/kv"
	"shardkv/node/script/lua"
	"shardkv/node/script/lualib"
	"shardkv/node/script/stdlib"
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
	Version    string // of Redis, as INFO names it

	// KeysUsed, if set, counts the keys and pages of keys that the Host has used. A command that uses a new one
	// may wait for the network, so its time is not the script's. The Host limits their number.
	KeysUsed func() int
	// Expect, if set, is told of decoded lists from which the script may build the names of keys.
	Expect func(list kv.Reply)

	// Scheduler, if set, makes the run share the processors with others.
	Scheduler *Scheduler
	// Progress, if set, gives the transaction more time after long waits for the processor. An error aborts the script.
	Progress func() error
	// Err, if set, is asked now and then for an error that aborts the script.
	Err func() error
}

// interpreter is a VM with Redis's libraries.
type interpreter struct {
	run
	vm                     *lua.VM
	loadGlobals            *lua.Table   // all that the top level of a library sees
	redisTables            []*lua.Table // the library redis of both sets of globals
	version                string       // as those tables have it
	resetStdlib, resetJSON func()
}

// run is the state that ends with a script.
type run struct {
	Input
	pacing
	resp3     bool
	logged    int
	replySize int
	loading   *registration // while the top level of a library runs
}

var interpreters = sync.Pool{New: func() any {
	in := new(interpreter)
	in.vm, in.resetStdlib = stdlib.New()
	in.vm.Check = in.check
	in.resetJSON = lualib.OpenJSON(in.vm, in.decoded)
	lualib.OpenBit(in.vm)
	lualib.OpenMsgpack(in.vm, in.decoded)
	lualib.OpenStruct(in.vm)
	in.openRedis()
	in.openLoader()
	return in
}}

// acquire takes an interpreter from the pool for one run.
func acquire(ctx context.Context, input Input) *interpreter {
	in := interpreters.Get().(*interpreter)
	in.Input = input
	in.pacing = pacing{ctx: ctx, began: time.Now(), left: freeSteps}
	in.nameVersion(input.Version)
	return in
}

// Run executes the script. An error that it raises is a reply. A returned error means
// that it was aborted and that its writes must be discarded.
func (s *Script) Run(ctx context.Context, input Input) (reply kv.Reply, err error) {
	in := acquire(ctx, input)
	defer in.release()
	err = in.vm.Run(ctx, input.Timeout, func(t *lua.Thread) {
		t.Globals.Define("KEYS", stringList(t, input.Keys))
		t.Globals.Define("ARGV", stringList(t, input.Args))
		main := s.load(t)
		t.Settle(0)
		result := t.Call(main)
		t.Push(result)
		reply = in.toReply(t, result, 1)
	})
	return outcome(s.SHA, reply, err)
}

// outcome turns an error that a script or function has raised into its reply.
func outcome(name string, reply kv.Reply, err error) (kv.Reply, error) {
	if raised, ok := errors.AsType[*lua.Error](err); ok {
		return kv.ErrorReply(fmt.Sprintf("%s script: %s, on @%s.", errorText(raised), name, raised.Position)), nil
	}
	return reply, err
}

func errorText(raised *lua.Error) string {
	return cmp.Or(errorField(raised.Value), "ERR "+raised.Error())
}

// load parses the script again if the cache has dropped it.
func (s *Script) load(t *lua.Thread) *lua.Function {
	program := s.program.Load()
	if program == nil {
		var err error
		if program, err = t.Compile(s.chunk, s.code()); err != nil {
			t.Abort(err)
		}
		t.Settle(0)
	}
	return t.Load(program)
}

func (in *interpreter) release() {
	if in.slow {
		in.Scheduler.slow.Add(-1)
	}
	in.run = run{}
	in.vm.Globals.Define("KEYS", nil)
	in.vm.Globals.Define("ARGV", nil)
	in.resetStdlib()
	in.resetJSON()
	interpreters.Put(in)
}

func stringList(t *lua.Thread, items [][]byte) *lua.Table {
	tab := t.NewGrownTable(len(items), 0)
	for i, item := range items {
		t.ChargeData(len(item))
		t.SetItem(tab, i+1, lua.String(item))
	}
	return tab
}
