//lint:file-ignore ST1005 Clients get these errors in the words of Redis.

package script

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"shardkv/internal/kv"
	"shardkv/node/script/lua"
)

const (
	libraryChunk = "user_function"
	textBadName  = "ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one character long"
)

// Library is the source of some functions. Its top level runs before each call, so that no
// state outlives a call: that would differ between nodes, and survive a conflict.
type Library struct {
	Name, Source string
	Functions    []Function

	cacheKey string // has a capital, so that EVALSHA cannot name it
}

// Function is what a library has registered.
type Function struct {
	Name        string
	Description *string
	Flags
}

// NewLibrary reads the first line of a source. It leaves the functions to Register.
func NewLibrary(source string) (*Library, error) {
	line, _, whole := strings.Cut(source, "\n")
	if !strings.HasPrefix(line, "#!") {
		return nil, errors.New("ERR Missing library metadata")
	} else if !whole {
		return nil, errors.New("ERR Invalid library metadata")
	}
	l, words, named := &Library{Source: source}, shebangWords(line), false
	for _, word := range words[1:] {
		switch option, value, ok := strings.Cut(word, "="); {
		case !ok || !strings.EqualFold(option, "name"):
			return nil, fmt.Errorf("ERR Invalid metadata value given: %.*s", kv.MaxQuoted, word)
		case named:
			return nil, errors.New("ERR Invalid metadata value, name argument was given multiple times")
		default:
			l.Name, named = unquote(value), true
		}
	}
	switch engine := words[0][len("#!"):]; {
	case !named:
		return nil, errors.New("ERR Library name was not given")
	case !validName(l.Name):
		return nil, errors.New(textBadName)
	case !strings.EqualFold(engine, "lua"):
		return nil, fmt.Errorf("ERR Engine '%.*s' not found", kv.MaxQuoted, engine)
	}
	l.cacheKey = "L" + digest([]byte(source))
	return l, nil
}

func unquote(s string) string {
	if last := len(s) - 1; last > 0 && s[0] == s[last] && (s[0] == '"' || s[0] == '\'') {
		return s[1:last]
	}
	return s
}

func validName(name string) bool {
	return name != "" && !strings.ContainsFunc(name, func(c rune) bool {
		return c != '_' && (c < '0' || c > '9') && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z')
	})
}

// compile returns the library's top level as a script.
func (l *Library) compile(c *Cache) (*Script, error) {
	if s := c.get(l.cacheKey); s != nil {
		return s, nil
	}
	s := &Script{SHA: l.cacheKey, chunk: libraryChunk, source: l.Source, Flags: Flags{Shebang: true}}
	if err := s.parse(); err != nil {
		return nil, fmt.Errorf("ERR Error compiling function: %w", err)
	}
	return c.put(s), nil
}

// Register runs the top level and sets Functions. It uses no Host.
func (l *Library) Register(ctx context.Context, c *Cache, input Input) error {
	s, err := l.compile(c)
	if err != nil {
		return err
	}
	in := acquire(ctx, input)
	defer in.release()
	var r registration
	err = in.vm.Run(ctx, input.Timeout, func(t *lua.Thread) { in.runTopLevel(t, s, &r) })
	switch raised, ok := errors.AsType[*lua.Error](err); {
	case ok:
		return errors.New("ERR Error registering functions: " + errorText(raised))
	case errors.Is(err, lua.ErrTime):
		return errors.New("ERR Error registering functions: ERR FUNCTION LOAD timeout")
	case err == nil && len(r.functions) == 0:
		return errors.New("ERR No functions registered")
	}
	l.Functions = r.functions
	return err
}

// Call is Script.Run for a function, which is named as it was registered.
func (l *Library) Call(ctx context.Context, c *Cache, name string, input Input) (reply kv.Reply, err error) {
	s, err := l.compile(c)
	if err != nil {
		return reply, err
	}
	in := acquire(ctx, input)
	defer in.release()
	err = in.vm.Run(ctx, input.Timeout, func(t *lua.Thread) {
		r := registration{wanted: name}
		in.runTopLevel(t, s, &r)
		callback := r.callbacks.Get(lua.String(name))
		if callback == nil {
			t.Abort(fmt.Errorf("ERR library '%s' did not register '%s' this time; its top level must always do the same", l.Name, name))
		}
		keys, args := stringList(t, input.Keys), stringList(t, input.Args)
		t.Settle(0)
		result := t.Call(callback, keys, args)
		t.Push(result)
		reply = in.toReply(t, result, 1)
	})
	return outcome(name, reply, err)
}
