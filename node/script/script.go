// Package script runs Lua scripts and functions as Redis 7.2 does, and shares scripts between nodes.
// It knows nothing of transactions or users: each command goes to a Host.
package script

import (
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"shardkv/node/script/lua"
)

const (
	chunkName  = "user_script"
	longSource = 8 << 10
)

// compilingLong lets one long source be parsed at a time. Its tree may be a hundred times as large.
var compilingLong sync.Mutex

// Script is a compiled script. It is safe for concurrent use.
type Script struct {
	SHA   string
	Flags // from the shebang line

	chunk   string // its name in errors
	source  string
	weight  int                         // in the cache
	program atomic.Pointer[lua.Program] // nil once evicted, so that waiting requests do not keep it
}

func digest(source []byte) string {
	sum := sha1.Sum(source)
	return hex.EncodeToString(sum[:])
}

func compile(sha, source string) (*Script, error) {
	s := &Script{SHA: sha, chunk: chunkName, source: source, Flags: Flags{Shebang: strings.HasPrefix(source, "#!")}}
	if s.Shebang {
		if err := s.parseShebang(); err != nil {
			return nil, err
		}
	}
	if err := s.parse(); err != nil {
		return nil, fmt.Errorf("ERR Error compiling script (new function): %w", err)
	}
	return s, nil
}

func (s *Script) parse() error {
	if len(s.source) > longSource {
		compilingLong.Lock()
		defer compilingLong.Unlock()
	}
	program, err := lua.Compile(s.chunk, s.code())
	if err != nil {
		return err
	}
	s.program.Store(program)
	s.weight = max(len(s.source), program.Size()/compiledFactor)
	return nil
}

// code returns the source with its shebang line as a comment.
func (s *Script) code() string {
	if s.Shebang {
		return "--" + s.source[2:]
	}
	return s.source
}

// shebangWords splits a source's first line. It leaves out what is beyond the limit of a
// source, since the list takes eight times the line and the compiler refuses it anyway.
func shebangWords(line string) []string { return strings.Fields(line[:min(len(line), lua.MaxSource)]) }

func (s *Script) parseShebang() error {
	line, _, ok := strings.Cut(s.source, "\n")
	if !ok {
		return errors.New("ERR Invalid script shebang")
	}
	words := shebangWords(line)
	if words[0] != "#!lua" {
		return fmt.Errorf("ERR Unexpected engine in script shebang: %s", words[0])
	}
	for _, option := range words[1:] {
		flags, ok := strings.CutPrefix(option, "flags=")
		if !ok {
			return fmt.Errorf("ERR Unknown lua shebang option: %s", option)
		}
		for flag := range strings.SplitSeq(flags, ",") {
			if flag != "" && !s.Set(flag) {
				return fmt.Errorf("ERR Unexpected flag in script shebang: %s", flag)
			}
		}
	}
	return nil
}

// Source returns the text of the script.
func (s *Script) Source() string { return s.source }
