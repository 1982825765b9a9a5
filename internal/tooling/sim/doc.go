// Package sim runs the rules of shardkv in a small world with faults: groups
// with replicated logs, a ctrler's history, nodes with lanes, clients, clocks
// that differ, moves, crashes. A run is a function of its seed.
//
// The groups run group/machine and migrate, the very code of the product; what
// goes on outside of a group's log (consensus, transport, the router's rules) is
// modelled as simply as its promises allow, in doubt wherever they allow doubt.
// Oracles judge every reply and every state; a list of mutants, each one rule
// broken, proves that they would notice.
//
// SHARDKV_SIM_SEEDS sets the number of worlds, and 5x means five times those of the long form.
// A simulator fails if its worlds never reach one of the states that it lists.
//
// TestSeeds runs the product and says which states were reached;
// TestMutants with SHARDKV_TEST=long counts the seeds that catch each flaw of the model;
// TestTraces and TestScripts play the traces of mutants that seeds seldom meet;
// TestSeed with SHARDKV_SIM_SEED=N shows what happened in one world that failed.
//
// Mutants of the product are patches of its source (TestPatch*). They are built and run only with the
// build tag mutants; without it, the tests check that each still applies. If SHARDKV_CHANGED_SINCE names a
// commit, only those run whose target file, simulator's folder or own table differs from that commit.
//
// The tests are the purpose; the code outside of them is what other packages'
// tests may use too (Rows). It must not be imported by the product.
package sim
