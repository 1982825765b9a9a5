//go:build chaos

package chaos

import "testing"

// tlsEnv makes newWorld turn TLS on for every port.
const tlsEnv = "SHARDKV_CHAOS_TLS"

// TestMixedTLS is one run of TestMixed with TLS on the peer, Redis and HTTP ports.
func TestMixedTLS(t *testing.T) {
	t.Setenv(tlsEnv, "1")
	seeds, shape := settings(t)
	mixed(t, seeds[0], shape)
}
