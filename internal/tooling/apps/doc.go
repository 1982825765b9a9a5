// Package apps runs programs that were written for Redis, with their default settings,
// first on Redis and then on a cluster. The scenarios are in testdata. Further tests run job
// queues under faults and failovers, and move one in from Redis and out again.
//
// The tests need the build tag apps, and SHARDKV_APPS must name a folder that install.sh
// has filled. "make apps" does both, in ~/.cache/shardkv/apps by default.
// Sidekiq 8, Laravel and phpredis come from Debian unstable, so their versions change.
//
// A program fails its test on an error reply that Redis did not give, even if it ignores the error.
// In a planned change, a command may fail only as it would on Redis, except that a restart without
// client.redirect may disconnect a cluster client. When nodes are killed, every acknowledged job must
// run, except one for each pop that ended in -TIMEOUT or a lost connection. With a client file or a
// gateway, no write may be doubled, no job lost and no command fail.
//
// The three client files must pass the scenarios in once_rows_test.go, behind a proxy that loses or
// refuses each request or reply in turn. TestClientFiles uses the libraries' defaults, and
// TestClientFilesWithOptions tries their options for retries, timeouts and pipelining.
//
// TestManual runs the manual's commands on the README's cluster, in namespaces that reach nothing
// else. TestSentinelExamples does so with the clients' examples.
package apps
