package cli

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestAddrWithoutPort(t *testing.T) {
	for addr, want := range map[string]string{
		"fd00::1":      "[fd00::1]:7382",
		"[fd00::1]":    "[fd00::1]:7382",
		"10.0.0.1":     "10.0.0.1:7382",
		"fd00::1:7382": "",
	} {
		if got, err := dialable(addr); got != want {
			t.Errorf("%s: got %q, %v, want %q", addr, got, err, want)
		}
	}
}

func TestAddrOfTLSPortNamesThePackagedFile(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	status, _, errs := run(time.Now(), "status", "--addr", server.Listener.Addr().String())
	if status != 1 || !strings.Contains(errs, "--config /etc/shardkv/shardkv.toml") {
		t.Errorf("exit status %d: %s", status, errs)
	}
}
