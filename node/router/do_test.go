package router

import (
	"context"
	"testing"
)

// do executes lines as one pipeline and returns the replies as text.
func do(t testing.TB, c *Conn, lines ...string) []string {
	t.Helper()
	return doWith(t, c, Options{}, lines...)
}

// inPieceMode has commands over several shards run in pieces, and not as transactions.
var inPieceMode = Options{Redirect: true}

func doWith(t testing.TB, c *Conn, opt Options, lines ...string) (out []string) {
	t.Helper()
	for _, p := range c.Do(context.Background(), commands(t, lines...), opt) {
		out = append(out, text(p))
	}
	return out
}
