package coordinator

import (
	"context"
	"errors"

	"shardkv/internal/kv"
	"shardkv/internal/kv/generic"
)

// A WideBatch fits one message, and a log entry of the usual size.
const (
	MaxWideCommands = 256
	MaxWideWeight   = 1 << 20
)

// ErrNotWide says that a WideBatch was not executed, and that its commands must go another way.
var ErrNotWide = errors.New("ERR the commands cannot share a batch")

// WideBatch is commands that are logged as they are, in the place of a transaction.
type WideBatch struct {
	Commands []kv.Command // each of which FitsWide
	Execs    int          // how many EXECs they stem from, for the metrics
}

// WideSession runs the wide batches of one client connection.
type WideSession interface {
	// RunWide executes all commands atomically, or none. It returns ErrNotWide, or errors as Session.Run.
	// The replies are valid until the connection's next command.
	RunWide(ctx context.Context, b WideBatch, redirect bool) ([]kv.Reply, error)
}

// FitsWide says whether a command may be part of a WideBatch. Of the reads only fast ones may, since
// every replica executes them. A load may not, since it has wider limits in a transaction.
func FitsWide(cmd kv.Command) bool {
	_, unnamedKeys := generic.AsPatternSort(cmd)
	if unnamedKeys || cmd.Op == kv.OpLoad || cmd.Oversized() != "" || cmd.ManyRows() || len(cmd.Keys()) == 0 {
		return false
	}
	return cmd.IsWrite() || cmd.Has(kv.FlagFast)
}

// CountWide counts the outcome of a WideBatch that was sent. To its client an EXEC is a
// transaction, whichever way it takes.
func (c *Coordinator) CountWide(b WideBatch, err error) {
	outcome := outcomeLabel(err)
	c.metrics.wide.WithLabelValues(outcome).Inc()
	if b.Execs > 0 && err != ErrNotWide {
		c.metrics.outcomes.WithLabelValues(outcome).Add(float64(b.Execs))
	}
}
