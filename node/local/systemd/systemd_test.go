package systemd

import (
	"net"
	"testing"
)

func TestNotifyReady(t *testing.T) {
	t.Chdir(t.TempDir()) // The path of a socket must be short.
	manager, err := net.ListenPacket("unixgram", "notify")
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	for _, socket := range []string{"", "notify"} {
		t.Setenv("NOTIFY_SOCKET", socket)
		if err := NotifyReady(); err != nil {
			t.Fatal(err)
		}
	}
	message := make([]byte, 64)
	n, _, err := manager.ReadFrom(message)
	if string(message[:n]) != "READY=1" {
		t.Errorf("got %q, %v", message[:n], err)
	}
}
