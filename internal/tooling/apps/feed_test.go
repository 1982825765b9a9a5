//go:build apps

package apps

import (
	"context"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"

	"shardkv/internal/tooling/feedtest"
	"shardkv/internal/tooling/harness"
)

// TestFeedOnInitsCluster runs the manual's consumer with the login of client.env, while a host dies.
func TestFeedOnInitsCluster(t *testing.T) {
	h, isolated := emulateHosts(t, 3)
	if !isolated {
		return
	}
	h.startCluster()
	secure := takeClientSettings(t)
	h.on(1, "shardkv feed create changes --match 'user:*'")
	dial := func() (net.Conn, error) {
		return tls.DialWithDialer(&net.Dialer{Timeout: time.Second}, "tcp", fmt.Sprintf("10.0.0.%d:7379", 1+rand.IntN(3)), secure)
	}
	program := feedtest.Build(t, "Keep an exact copy", "Act on expired sessions")
	mirror := feedtest.Start(t, program, feedtest.Options{Dial: dial, User: os.Getenv("SHARDKV_USER"), Password: os.Getenv("SHARDKV_PASSWORD")})
	starts := feedtest.Count(t, mirror.Client, "changes")["reset start"]
	write := func(from, to int) {
		for i := from; i < to; i++ {
			must(t, harness.Await(time.Minute, func(ctx context.Context) error { return mirror.Client.Set(ctx, fmt.Sprint("user:", i), to, 0).Err() }))
		}
	}
	write(0, 200)
	leader := h.await(1, "shardkv locate changes -o json", `"leader":"(host-\d)"`)[1]
	h.run("kill -KILL $(cat /run/" + leader + ".pid)")
	write(100, 300)
	if keys := mirror.AwaitExactCopy(time.Minute); keys != 300 {
		t.Errorf("the copy has %d keys", keys)
	}
	if counts := feedtest.Count(t, mirror.Client, "changes"); counts["reset start"] != starts || counts["reset lost"] > 0 {
		t.Errorf("the election caused a reset: %v", counts)
	}
}
