package node

import (
	"testing"

	"shardkv/internal/tooling/testsize"
)

// heavyLoads reports whether the loads in virtual time run in their long form. They keep every core
// busy for minutes, which is too much under the race detector, whose runs have the flag -short.
func heavyLoads() bool {
	return testsize.Long() && !testing.Short()
}

func TestMain(m *testing.M) {
	testsize.Overlap()
	m.Run()
}
