// Package chaos breaks a real cluster in every way that its kernel allows while
// clients work and shards move, and judges what the clients were told. Its tests
// stand behind the build tag chaos and need root; ../scenarios.md lists the
// faults, and says when a run passes.
//
// A run is drawn from one seed (plan), carried out on processes in network
// namespaces (netns, harness) within a safety envelope, and judged from recorded
// histories (load, txnload, history) and from what the cluster says of itself. Nothing
// here is known to the product.
//
// A failed run keeps its logs, data, history.jsonl and schedule.txt. Its seed repeats the faults,
// but not the elections or the interleaving:
//
//	SHARDKV_CHAOS_SEED=7 SHARDKV_CHAOS_LENGTH=40s \
//	  go test -tags chaos -count=1 -v -run 'TestMixed$' ./internal/tooling/chaos
//
// A build with the tag failpoint can kill or delay itself around each durable step in failpoint.Points:
//
//	SHARDKV_CHAOS_POINTS=group.flip.stepped,driver.drop.after SHARDKV_CHAOS_ROUNDS=5 \
//	  go test -tags chaos -count=1 -v -run TestFailpoints ./internal/tooling/chaos
//
// These variables also shape a run:
//
//	SHARDKV_CHAOS_GAP     the time between faults
//	SHARDKV_CHAOS_ONLY    the kinds of fault, as named in plan/kind.go
//	SHARDKV_CHAOS_ROUNDS  the rounds of a directed test
//	SHARDKV_CHAOS_RATE    the operations per second below which a run is void, by default 100
//	SHARDKV_BIN           another binary, such as one built with -race
package chaos
