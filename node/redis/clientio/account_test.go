package clientio

import (
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/node/local/budget"
)

func TestTransactionsSeldomWaitForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const transactions, commands = 500, 200
		config := Config{Budget: budget.New(budget.Limits{Clients: 4 << 20}), Slow: prometheus.NewCounter(prometheus.CounterOpts{})}
		pool := NewPool(config)
		var clients sync.WaitGroup
		for range transactions {
			near, _ := net.Pipe()
			account := &pool.NewConn(near, nil).Account
			clients.Go(func() {
				for range commands {
					if !account.Queue(300) {
						t.Error("a command got no memory")
					}
				}
				<-time.After(time.Millisecond)
				account.Dequeue()
				account.endBatch()
				if held := account.Held(); held != 0 {
					t.Errorf("%d bytes are left", held)
				}
			})
		}
		clients.Wait()
		if waits := config.Budget.Clients.Stats().Waits; waits == 0 || waits > 4*transactions {
			t.Errorf("%d transactions have waited %d times", transactions, waits)
		}
	})
}
