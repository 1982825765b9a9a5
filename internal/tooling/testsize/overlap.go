package testsize

import (
	"flag"
	"runtime"
	"strconv"
)

// Overlap lets more parallel tests run at once than a small machine has cores. A TestMain calls it
// if its tests mostly wait, for elections or gossip. The flag -parallel still wins.
func Overlap() {
	const least = 4
	if err := flag.Set("test.parallel", strconv.Itoa(max(runtime.GOMAXPROCS(0), least))); err != nil {
		panic(err)
	}
}
