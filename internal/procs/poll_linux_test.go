package procs

import (
	"os"
	"runtime"
	"sync/atomic"
	"testing"
)

// If this fails, a batch leaves without what has arrived for it.
func TestYieldToNetwork(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	single.Store(true)
	defer single.Store(false)
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	var read atomic.Int64
	go func() {
		defer r.Close()
		for n := 1; n > 0; read.Add(int64(n)) {
			n, _ = r.Read(make([]byte, 1))
		}
	}()
	const rounds = 1000
	missed := 0
	for sent := int64(1); sent <= rounds; sent++ {
		w.Write([]byte{0})
		if YieldToNetwork(); read.Load() < sent {
			missed++
		}
	}
	if missed > rounds/2 { // the scheduler promises no order; with Gosched alone it is nearly all
		t.Errorf("%d of %d times the reader had not run", missed, rounds)
	}
}
