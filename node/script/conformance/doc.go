// Package conformance holds only tests, which compare scripts' results with those of Redis 7.2.
// Those in testdata/*.txt need only Go. With the build tag redis they also run on the server that
// SHARDKV_REDIS_SERVER names, and so do programs drawn from testdata/*.grammar.
// SHARDKV_SEED is the first seed and SHARDKV_LUA_PROGRAMS their number.
package conformance
