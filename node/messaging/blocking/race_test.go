//go:build race

package blocking

import "runtime"

// The timers of this package fall due together by design. The race detector can crash
// when two threads run timers of one synctest bubble at once. It finds races on one thread too.
func init() { runtime.GOMAXPROCS(1) }
