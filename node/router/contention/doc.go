// Package contention has the rules by which a node learns to keep its clients' writes out of each
// other's way. They take outcomes, and return advice that affects only costs. They judge by what
// commands did, and not by what a command or a key is called.
//
// The package is pure. Callers hold the locks, and pass the time as ms since the Unix epoch.
// The zero value of each type knows nothing. internal/txn/DESIGN.md has the table of the rules.
package contention
