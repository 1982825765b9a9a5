package sandbox

import (
	"errors"
	"fmt"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/parse"
)

// Limits of a program's text.
const (
	MaxSource = 512 << 10 // bytes

	maxSyntaxDepth = 500
	maxLookups     = 100_000_000 // gopher-lua's compiler searches its constants linearly
)

// Compile translates a program. Any number of VMs may load the result at once.
func Compile(name, source string) (proto *lua.FunctionProto, err error) {
	if len(source) > MaxSource {
		return nil, fmt.Errorf("%s: longer than %d KiB", name, MaxSource>>10)
	}
	defer func() { // the rewriter and the compiler refuse some programs by panicking
		if caught := recover(); caught != nil {
			err = fmt.Errorf("%s: %v", name, caught)
		}
	}()
	chunk, err := parse.Parse(strings.NewReader(source), name)
	if bad, ok := errors.AsType[*parse.Error](err); ok {
		if bad.Pos.Line == parse.EOF {
			bad.Pos.Line, bad.Token = 1+strings.Count(source, "\n"), "<eof>"
		}
		return nil, fmt.Errorf("%s:%d: %s near '%.80s'", name, bad.Pos.Line, bad.Message, bad.Token)
	} else if err != nil {
		return nil, err
	}
	r := rewriter{words: make(map[string]bool)}
	return lua.Compile(r.block(chunk), name)
}
