package harness

import (
	"io"
	"net"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// delayedReads is how many reads of 64 KiB may be on their way in one direction.
const delayedReads = 256

// Delay is a TCP proxy that adds a round trip to its connections, half in each direction.
type Delay struct {
	Addr     string // to dial instead of the target
	listener net.Listener
	stalled  sync.RWMutex
}

// StartDelay listens on the target's host and forwards to the target until Close.
func StartDelay(target string, roundTrip time.Duration) (*Delay, error) {
	host, _, err := net.SplitHostPort(target)
	if err != nil {
		return nil, err
	}
	addrs, err := freeAddrs(host, 1)
	if err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", addrs[0])
	if err != nil {
		return nil, err
	}
	d := &Delay{Addr: addrs[0], listener: l}
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go d.relay(client, target, roundTrip/2)
		}
	}()
	return d, nil
}

// Close stops accepting. Open connections end when either side closes.
func (d *Delay) Close() error { return d.listener.Close() }

// StallPeerPort holds back the bytes of all connections to the node's peer port until heal is
// called, and then delivers them. It needs Settings.RoundTrip.
func (n *Node) StallPeerPort() (heal func()) {
	n.delay.stalled.Lock()
	return sync.OnceFunc(n.delay.stalled.Unlock)
}

func (d *Delay) relay(client net.Conn, target string, delay time.Duration) {
	defer client.Close()
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer server.Close()
	var directions sync.WaitGroup
	directions.Go(func() { d.copyDelayed(server, client, delay) })
	directions.Go(func() { d.copyDelayed(client, server, delay) })
	directions.Wait()
}

// copyDelayed goes on reading while earlier bytes wait, so the delay does not limit the rate.
func (d *Delay) copyDelayed(to io.WriteCloser, from io.Reader, delay time.Duration) {
	type segment struct {
		data []byte
		due  time.Time
	}
	segments := make(chan segment, delayedReads)
	go func() {
		defer close(segments)
		buf := make([]byte, 64<<10)
		for {
			n, err := from.Read(buf)
			if err != nil {
				return
			}
			segments <- segment{append([]byte(nil), buf[:n]...), time.Now().Add(delay)}
		}
	}()
	defer to.Close()
	for s := range segments {
		sleepUntil(s.due)
		d.awaitHealed()
		_, _ = to.Write(s.data) // the other direction sees a broken connection and closes from
	}
}

func (d *Delay) awaitHealed() {
	d.stalled.RLock()
	defer d.stalled.RUnlock()
}

// sleepUntil uses select(2), since an idle Go runtime rounds its timers up to a millisecond.
func sleepUntil(due time.Time) {
	for left := time.Until(due); left > 0; left = time.Until(due) {
		timeout := unix.NsecToTimeval(left.Nanoseconds())
		_, _ = unix.Select(0, nil, nil, nil, &timeout) // an interrupted sleep is repeated
	}
}
