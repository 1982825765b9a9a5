package transport

import (
	"io"
	"net"
	"syscall"
	"testing"
	"time"
)

// A host that falls silent is noticed by the kernel, at both ends of a connection.
func TestSilenceIsSetOnBothEnds(t *testing.T) {
	l, err := tcp{}.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	near, err := tcp{}.Dial(t.Context(), l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer near.Close()
	far, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer far.Close()
	for name, conn := range map[string]net.Conn{"dialed": near, "accepted": far} {
		raw, err := conn.(*net.TCPConn).SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		err = raw.Control(func(fd uintptr) {
			timeout, err := syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout)
			if err != nil || time.Duration(timeout)*time.Millisecond != silence {
				t.Errorf("%s: user timeout %d ms, %v", name, timeout, err)
			}
			alive, err := syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_KEEPALIVE)
			if err != nil || alive == 0 {
				t.Errorf("%s: keepalive %d, %v", name, alive, err)
			}
			idle, err := syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_KEEPIDLE)
			if err != nil || time.Duration(idle)*time.Second != keepaliveIdle {
				t.Errorf("%s: first probe after %d s, %v", name, idle, err)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// The user timeout also ends a connection whose window stays zero. If this fails, a snapshot
// starts over whenever its receiver waits some seconds for its disk.
func TestRaftStreamOutlastsStalledReceiver(t *testing.T) {
	t.Parallel()
	const size = 32 << 20 // more than the socket buffers take
	r := newRig(t, false)
	receiver := r.open("b", nil).Raft(1, 7, serverB)
	near, err := r.open("a", nil).Raft(1, 7, serverA).Dial(serverB, 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	far, err := receiver.Accept()
	if err != nil {
		t.Fatal(err)
	}
	sent := make(chan error, 1)
	go func() {
		_, err := near.Write(make([]byte, size))
		sent <- err
	}()
	select {
	case err := <-sent:
		if err != nil {
			t.Fatalf("while the receiver stalls: %v", err)
		}
	case <-time.After(silence + 2*time.Second):
	}
	if _, err := io.CopyN(io.Discard, far, size); err != nil {
		t.Error(err)
	}
}
