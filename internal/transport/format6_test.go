package transport

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/tooling/formattest"
)

func TestVersion6AskIsUnchanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		l := &link{conn: near, done: make(chan struct{})}
		defer close(l.done)
		if err := newRig(t, true).open("a", nil).openAsks(l); err != nil {
			t.Fatal(err)
		}
		go func() {
			defer far.Close()
			request, _ := newFrames(far).receive()
			formattest.Bytes(t, request, "\x01\xaad\x04body2")
		}()
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, _ = l.asks.ask(WithExpiry(ctx, time.Now().Add(50*time.Millisecond)), KindForward, []byte("body")) // Nobody answers.
	})
}

func TestVersion6AnswersAreUnchanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newRig(t, true).open("a", nil)
		tr.Handle(KindForward, func(_ context.Context, _ string, body []byte) ([]byte, error) { return body, nil })
		near, far := net.Pipe()
		defer near.Close()
		go tr.serveAsks(&namedConn{Conn: far, fence: &tr.fence}, time.Now().Add(-20*time.Millisecond))
		stream := newFrames(near)
		answerTo := func(expiry byte) []byte {
			request := appendAsk(make([]byte, frameHead), 2, KindForward, time.Second, []byte("body"))
			if err := stream.send(append(request, expiry)); err != nil {
				t.Fatal(err)
			}
			answer, _ := stream.receive()
			return answer
		}
		formattest.Bytes(t, answerTo(21), "\x02\x00\x04body\x14")
		formattest.Bytes(t, answerTo(20), "\x02\x04\x00\x14")
	})
}
