// Package e2e holds the tests that start real processes (build tag e2e): what
// a stranger would do to a cluster, and what must then hold.
//
// Every change must pass the tests that run with -short, and a release all of them.
//
// SHARDKV_E2E=long gives each test more rounds and tighter bounds. That takes hours, so
// give go test a -timeout. SHARDKV_E2E_ROUNDS is another number of rounds for
// TestKillAll, SHARDKV_E2E_INCREMENTS of increments for TestIncrements. Without
// SHARDKV_BIN the binary is built first. Histories that are not legal are saved
// with -artifacts. SHARDKV_CLOCK_OFFSET shifts a node's wall clock by a duration, or by that in @FILE.
//
// TestLateRequests holds back each request that changes state, repeats it at another node, undoes it, and then
// lets it arrive. Each call, route and admin command needs a row in its table, or a stated reason to have none.
//
// Some tests build the last release from the git history, to upgrade from it or to serve beside it.
// The data of all releases is tested without a build, by the recordings in internal/cli/testdata.
//
// Tests that mostly wait run in parallel. Those that bound a time or a rate, or that
// keep every core busy, have the machine to themselves.
package e2e
