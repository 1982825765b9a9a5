// Package differential sends seeded random commands to Redis 7.2 and to shardkv, in
// RESP2 and RESP3, and compares the replies and the keyspace events. Its tests need the build
// tag redis and the server that SHARDKV_REDIS_SERVER names. SHARDKV_SEED chooses other sequences.
// A data command that is in no grammar fails TestEveryCommandHasAForm.
//
// Each .txt file in testdata is a grammar, which also has the words of words.def:
//
//	$name = a b "c d" x*200   words to choose from; x*200 repeats x
//	SET k%100 v               %100 is a random number below 100
//	GET $key [A|B $n]         a command; brackets are optional, | chooses
//	~ SMEMBERS $key           the order of the reply's items does not count
//	? SRANDMEMBER $key        only types, lengths of arrays and errors count
//	A ; ~ B                   commands that follow each other
//	5x SET $key v             chosen five times as often
//	@ SET $key v              sent on a second connection, to another node
//
// Newer commands have other controls. NAME.redis8.txt is compared with the Redis 8.8 in
// SHARDKV_REDIS8_SERVER, and NAME.valkey.txt with the Valkey 9.1 in SHARDKV_VALKEY_SERVER.
//
// The grammars in testdata/cluster need more than the state machine. A .dialogue file is a
// fixed script of blocking commands on several connections. testdata/tiny is for TestTiny, which
// runs the program of package tiny. testdata/releases is for TestMixedReleases, which compares
// with replicas of the last release, and needs no Redis.
package differential
