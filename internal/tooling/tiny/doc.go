// Package tiny builds shardkv with tiny thresholds, so that a command on ten elements takes the
// paths that otherwise need megabytes. The differential test runs that program.
// Its seed repeats the commands but not the timing, and -artifacts keeps the nodes' logs and data.
//
// Many thresholds are part of a stored format, so the program cannot share data or a cluster with
// a release. The changes therefore exist only as an overlay for the compiler, which is generated
// from the tables in table.go. No build tag or setting of the product turns them on.
package tiny
