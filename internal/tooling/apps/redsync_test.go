//go:build apps

package apps

import (
	"testing"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

func newMutex(t *testing.T, addr string) *redsync.Mutex {
	client := redis.NewClient(&redis.Options{Addr: addr})
	t.Cleanup(func() { client.Close() })
	return redsync.New(goredis.NewPool(client)).NewMutex("redsync")
}

func redsyncScenario(t *testing.T, first, second string) {
	holder, other := newMutex(t, first), newMutex(t, second)
	for range 3 {
		must(t, holder.Lock())
		if other.TryLock() == nil {
			t.Fatal("two clients hold the lock")
		}
		if released, _ := other.Unlock(); released {
			t.Fatal("a client released another's lock")
		}
		if extended, err := holder.Extend(); !extended {
			t.Fatalf("the holder cannot extend the lock: %v", err)
		}
		if released, err := holder.Unlock(); !released {
			t.Fatalf("the holder cannot release the lock: %v", err)
		}
		holder, other = other, holder
	}
}
