// Package apps runs programs that were written for Redis, with their default settings,
// first on Redis and then on a cluster. The scenarios are in testdata.
//
// The tests need the build tag apps, and SHARDKV_APPS must name a folder that install.sh
// has filled. "make apps" does both.
package apps
