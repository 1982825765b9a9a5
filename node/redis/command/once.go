package command

import (
	"errors"
	"fmt"

	"shardkv/internal/kv"
)

// MaxOnceID is the length of the longest id of ONCE, in bytes.
const MaxOnceID = 256

var (
	errOnceArity  = errors.New("ERR wrong number of arguments for 'once' command")
	errOnceID     = fmt.Errorf("ERR the id of ONCE must have 1 to %d bytes", MaxOnceID)
	errOnceNumber = errors.New("ERR the number of ONCE must be an integer from 0")
)

// Prefix is the id and the number that ONCE puts before a command.
type Prefix struct {
	ID     []byte // nil if the command has no prefix
	Number uint64
}

// CutPrefix returns the prefix of a request, and the command inside. Of several prefixes the last
// counts, so a program may name its own id through a client that adds one. With an error, the
// rest begins at the malformed prefix.
func CutPrefix(args [][]byte) (prefix Prefix, rest [][]byte, err error) {
	for kv.IsWord(args[0], "ONCE") {
		if len(args) < 4 {
			return Prefix{}, args, errOnceArity
		}
		if len(args[1]) == 0 || len(args[1]) > MaxOnceID {
			return Prefix{}, args, errOnceID
		}
		number, ok := kv.ParseInt(args[2])
		if !ok || number < 0 {
			return Prefix{}, args, errOnceNumber
		}
		prefix = Prefix{ID: args[1], Number: uint64(number)}
		args = args[3:]
	}
	return prefix, args, nil
}
