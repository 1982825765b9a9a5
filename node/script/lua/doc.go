// Package lua interprets untrusted Lua 5.1 under limits of time and memory.
//
// The parser builds a tree whose nodes evaluate themselves. There are no registers or jumps
// to get wrong, and a local that a closure captures gets a new cell each time its declaration
// runs. Where the manual leaves the order of evaluation or the length of a table open, the
// interpreter follows the reference implementation, since scripts depend on it.
//
// Every allocation is charged before it is made. When the charges pass the run's allowance, the
// VM measures what is still reachable. For that to be complete, a node keeps an intermediate
// value on the thread's stack while it evaluates another node, and whatever a native function
// allocates counts as reachable until that function returns.
//
// A program reaches only the libraries that the VM was given. It cannot change them or the
// globals, so a VM can be reused without carrying state from one run to the next. A run that
// passes a limit is aborted, and pcall cannot catch that.
package lua
