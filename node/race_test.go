//go:build race

package node

import "runtime"

// Many tests run whole nodes in one synctest bubble. The race detector can crash
// when two threads run timers of one bubble at once. It finds races on one thread too.
func init() { runtime.GOMAXPROCS(1) }
