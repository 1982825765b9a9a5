package procs

import (
	"os"
	"runtime"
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
	read := make(chan struct{}, 1)
	go func() {
		defer r.Close()
		for {
			if n, _ := r.Read(make([]byte, 1)); n == 0 {
				return
			}
			read <- struct{}{}
		}
	}()
	const rounds = 1000
	missed := 0
	for range rounds {
		w.Write([]byte{0})
		if YieldToNetwork(); len(read) == 0 {
			missed++
		}
		<-read // else a reader whose thread the kernel holds up once misses hundreds of rounds
	}
	if missed > rounds/2 { // the scheduler promises no order; with Gosched alone it is nearly all
		t.Errorf("%d of %d times the reader had not run", missed, rounds)
	}
}
