// Package sandbox runs untrusted Lua 5.1 on gopher-lua.
//
// A program reaches only the libraries that the VM was given. It cannot change them or
// the globals, so a VM can be reused without carrying state from one run to the next.
// A run that passes a limit of time, memory or nesting is aborted, and pcall cannot
// catch that.
//
// gopher-lua has neither read-only tables nor a memory limit. Compile therefore turns
// each operation that stores or allocates into the call of a hook. Library functions
// are replaced where gopher-lua's are unbounded or differ from Lua 5.1.
package sandbox
