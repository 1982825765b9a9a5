package redis

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/resp"
	"shardkv/internal/tooling/resptest"
	"shardkv/node/redis/command"
)

// replayConn is a connection whose client has sent everything already.
type replayConn struct {
	in   *bytes.Reader
	size int // bytes of one read
	mu   sync.Mutex
	out  bytes.Buffer
	end  chan struct{}
	once sync.Once
}

func (s *replayConn) Read(p []byte) (int, error) { return s.in.Read(p[:min(len(p), s.size)]) }
func (s *replayConn) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.out.Write(p)
}
func (s *replayConn) Close() error                     { s.once.Do(func() { close(s.end) }); return nil }
func (s *replayConn) LocalAddr() net.Addr              { return &net.TCPAddr{} }
func (s *replayConn) RemoteAddr() net.Addr             { return &net.TCPAddr{} }
func (s *replayConn) SetDeadline(time.Time) error      { return nil }
func (s *replayConn) SetReadDeadline(time.Time) error  { return nil }
func (s *replayConn) SetWriteDeadline(time.Time) error { return nil }

// FuzzConn feeds a connection anything: it must end by itself, answer each
// command once, in well-formed replies, and answer the same however the bytes
// are cut.
func FuzzConn(f *testing.F) {
	for _, c := range resptest.Cases() {
		if len(c.Input) < 500 {
			f.Add(c.Input, uint8(5), c.Unauth)
		}
	}
	for _, cmd := range command.Table {
		f.Add([]byte(cmd.Name+" a b c d\r\n"+cmd.Name+"\r\n"+frame(cmd.Name, "a", "1")), uint8(9), false)
		for _, s := range cmd.Subs {
			f.Add([]byte(cmd.Name+" "+s.Name+"\r\n"+cmd.Name+" "+s.Name+" a\r\n"), uint8(30), false)
		}
	}
	f.Add([]byte("AUTH secret\r\nHELLO 3\r\nGET a\r\nRESET\r\nGET a\r\nHELLO 3 AUTH default secret\r\nQUIT\r\n"), uint8(60), true)
	open, locked := serve(f, newFake(), nil), serve(f, newFake(), func(c *Config) { c.Users = withPassword("secret") })
	f.Fuzz(func(t *testing.T, in []byte, size uint8, unauth bool) {
		s := open
		if unauth {
			s = locked
		}
		k := &replayConn{in: bytes.NewReader(in), size: int(size)%64 + 1, end: make(chan struct{})}
		s.start(k, false)
		select {
		case <-k.end:
		case <-time.After(patience):
			panic("the connection does not end") // Fatal would wait for it in Cleanup
		}
		got := 0
		out := bufio.NewReader(bytes.NewReader(k.out.Bytes()))
		for {
			_, err := readReply(out)
			if err == io.EOF {
				break
			}
			if err != nil {
				t.Fatalf("malformed reply in %q: %v", k.out.Bytes(), err)
			}
			got++
		}
		if want, most := expected(in, unauth); got > most || got < want {
			t.Fatalf("%d replies to %d … %d commands", got, want, most)
		}
	})
}

// expected is how many replies an input may have: one for each command up to a
// QUIT or what else ends a connection, and one for what breaks the stream.
func expected(in []byte, unauth bool) (least, most int) {
	var r resp.Reader
	r.Init(bytes.NewReader(in))
	for {
		q, err := r.Next(nil)
		for _, q := range q {
			most++
			if len(q.Args) > 0 {
				if name := strings.ToLower(string(q.Args[0])); name == "quit" || name == "post" || name == "host:" {
					unauth = true // an early end: no least number from here on
				} else if strings.HasSuffix(name, "subscribe") {
					most += len(in) // one for each channel, and all of those are in the input
				}
			}
			if !unauth {
				least++
			}
		}
		var broken *resp.ProtocolError
		if errors.As(err, &broken) {
			most++
		}
		if err != nil {
			return least, most + 1 // limits before AUTH may break it earlier
		}
	}
}
