package node

import (
	"flag"
	"runtime"
	"strconv"
	"testing"
)

// The tests in real time mostly wait for elections and gossip, so by default more of them run
// at once than there are cores.
func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", strconv.Itoa(max(runtime.GOMAXPROCS(0), 4))); err != nil {
		panic(err)
	}
	m.Run()
}
