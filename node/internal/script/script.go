// Package script runs Lua scripts as Redis 7.2 does, and shares them between nodes.
// It knows nothing of transactions or users: each command goes to a Host.
package script

import (
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	lua "github.com/yuin/gopher-lua"

	"shardkv/node/internal/script/sandbox"
)

// Script is a compiled script. It never changes.
type Script struct {
	SHA string

	// From the shebang line.
	Shebang, NoWrites, NoCluster, CrossSlot bool

	source string
	proto  *lua.FunctionProto
}

func digest(source []byte) string {
	sum := sha1.Sum(source)
	return hex.EncodeToString(sum[:])
}

func compile(sha, source string) (s *Script, err error) {
	s = &Script{SHA: sha, source: source, Shebang: strings.HasPrefix(source, "#!")}
	if s.Shebang {
		if err := s.parseShebang(); err != nil {
			return nil, err
		}
		source = "--" + source[2:]
	}
	if s.proto, err = sandbox.Compile("user_script", source); err != nil {
		return nil, fmt.Errorf("ERR Error compiling script (new function): %w", err)
	}
	return s, nil
}

func (s *Script) parseShebang() error {
	line, _, ok := strings.Cut(s.source, "\n")
	if !ok {
		return errors.New("ERR Invalid script shebang")
	}
	words := strings.Fields(line)
	if words[0] != "#!lua" {
		return fmt.Errorf("ERR Unexpected engine in script shebang: %s", words[0])
	}
	for _, option := range words[1:] {
		flags, ok := strings.CutPrefix(option, "flags=")
		if !ok {
			return fmt.Errorf("ERR Unknown lua shebang option: %s", option)
		}
		for flag := range strings.SplitSeq(flags, ",") {
			switch flag {
			case "no-writes":
				s.NoWrites = true
			case "no-cluster":
				s.NoCluster = true
			case "allow-cross-slot-keys":
				s.CrossSlot = true
			case "", "allow-oom", "allow-stale":
			default:
				return fmt.Errorf("ERR Unexpected flag in script shebang: %s", flag)
			}
		}
	}
	return nil
}
