package txn

import (
	"shardkv/internal/kv"
	"shardkv/internal/kv/generic"
)

// A wide batch fits one message, and a log entry of the usual size.
const (
	MaxWideCommands = 256
	MaxWideWeight   = 1 << 20
)

// FitsWide says whether a command may be part of a wide batch. Of the reads only fast ones may, since
// every replica executes them. A load may not, since it has wider limits in a transaction.
func FitsWide(cmd kv.Command) bool {
	_, unnamedKeys := generic.AsPatternSort(cmd)
	if unnamedKeys || cmd.Op == kv.OpLoad || cmd.Oversized() != "" || cmd.ManyRows() || len(cmd.Keys()) == 0 {
		return false
	}
	return cmd.IsWrite() || cmd.Has(kv.FlagFast)
}
