// Package systemd tells the service manager that the node has started, as sd_notify(3) does.
package systemd

import (
	"net"
	"os"
)

// NotifyReady lets `systemctl start` return. It does nothing outside a unit of Type=notify.
func NotifyReady() error {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return nil
	}
	conn, err := net.Dial("unixgram", socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.Write([]byte("READY=1"))
	return err
}
