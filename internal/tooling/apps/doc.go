// Package apps runs programs that were written for Redis, with their default settings,
// first on Redis and then on a cluster. The scenarios are in testdata. Further tests run job
// queues under faults and failovers, and move one in from Redis and out again.
//
// The tests need the build tag apps, and SHARDKV_APPS must name a folder that install.sh
// has filled. "make apps" does both.
package apps
