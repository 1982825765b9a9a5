package clientio

import (
	"net"
	"runtime"
	"sync"
	"testing"
	"time"

	"shardkv/node/local/budget"

	"github.com/prometheus/client_golang/prometheus"
)

type observer struct {
	inputEnded chan struct{}
	once       sync.Once
	hungUp     chan struct{}
}

func (o *observer) InputEnded(bool) { o.once.Do(func() { close(o.inputEnded) }) }
func (o *observer) HungUp()         { close(o.hungUp) }

func newTestPool() *Pool {
	counter := prometheus.NewCounter(prometheus.CounterOpts{})
	return NewPool(Config{Budget: budgetOf(1 << 30), Slow: counter, Sent: counter})
}

// connect returns both ends of a TCP connection, which is accepted after a delay.
func connect(t *testing.T, p *Pool, delay time.Duration) (client net.Conn, server *Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err = net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	<-time.After(delay)
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	server = p.NewConn(accepted, func() {})
	t.Cleanup(server.Close)
	return client, server
}

func TestWatchingAQuickCommandAllocatesNothing(t *testing.T) {
	_, c := connect(t, newTestPool(), 0)
	o := new(observer)
	if n := testing.AllocsPerRun(100, func() { c.WatchHangUp(o, false).Stop() }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// If this fails, a client's next write overtakes the news that it has given up its last one.
func TestCommandsLearnOfEarlierCloses(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs epoll")
	}
	p := newTestPool()
	client, old := connect(t, p, 0)
	_, next := connect(t, p, 0)
	o := &observer{inputEnded: make(chan struct{})}
	socket := &watchedSocket{raw: old.output.raw, observer: o}
	p.watched.add(socket) // as if its goroutine got no processor
	defer p.watched.remove(socket)
	client.Close()
	if _, err := old.Next(nil); err == nil { // It returns once the close has arrived.
		t.Fatal("the input has not ended")
	}
	next.WatchHangUp(new(observer), false).Stop()
	select {
	case <-o.inputEnded:
	default:
		t.Error("the close was not reported")
	}
}

// If this fails, a connection that has waited for a paused node counts as new.
func TestEstablishedIncludesTheBacklog(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs TCP_INFO")
	}
	const delay = 200 * time.Millisecond
	const clockTick = 20 * time.Millisecond
	begin := time.Now()
	_, c := connect(t, newTestPool(), delay)
	if time.Since(c.Established) < delay-clockTick || c.Established.Before(begin.Add(-clockTick)) {
		t.Errorf("it was established %v ago, and dialled %v ago", time.Since(c.Established), time.Since(begin))
	}
}

// If this fails, a client that hangs up just as its request takes another way counts as one that has closed at once.
func TestSilenceLastsFromOneWatchToTheNext(t *testing.T) {
	client, c := connect(t, newTestPool(), 0)
	o := &observer{inputEnded: make(chan struct{}), hungUp: make(chan struct{})}
	awaitSilence(c, o)
	client.Close()
	defer c.WatchHangUp(o, false).Stop()
	select {
	case <-o.hungUp:
	case <-time.After(time.Minute):
		t.Error("no hang-up was seen")
	}
}

// awaitSilence watches a connection until its client counts as waiting.
func awaitSilence(c *Conn, o Observer) {
	for !c.watch.silent {
		watcher := c.WatchHangUp(o, false)
		<-time.After(2 * hangUpAfter)
		watcher.Stop()
	}
}

// If this fails, a write that was buffered behind a slow one goes on after its client has given up.
func TestSilenceLastsThroughBufferedCommands(t *testing.T) {
	client, c := connect(t, newTestPool(), 0)
	o := &observer{inputEnded: make(chan struct{}), hungUp: make(chan struct{})}
	client.Write([]byte("SET k v\r\n"))
	for c.reader.Len() == 0 {
		c.Poll()
	}
	awaitSilence(c, o)
	if requests, err := c.Next(nil); len(requests) != 1 {
		t.Fatal(requests, err)
	}
	client.Close()
	defer c.WatchHangUp(o, false).Stop()
	select {
	case <-o.hungUp:
	case <-time.After(time.Minute):
		t.Error("no hang-up was seen")
	}
}

// If this fails, a client that writes and closes loses its last commands while an earlier one is slow.
func TestCloseBehindACommandDuringAWatch(t *testing.T) {
	for {
		client, c := connect(t, newTestPool(), 0)
		o := &observer{inputEnded: make(chan struct{}), hungUp: make(chan struct{})}
		awaitSilence(c, o)
		watcher := c.WatchHangUp(o, false)
		sent := time.Now()
		client.Write([]byte("SET k v\r\n"))
		<-time.After(2 * resetPoll)
		client.Close()
		<-o.inputEnded
		watcher.Stop()
		if time.Since(sent) > hangUpAfter { // On a busy host, the close may really have been late.
			continue
		}
		select {
		case <-o.hungUp:
			t.Error("the close counts as a hang-up")
		default:
		}
		return
	}
}

// If this fails, a pipeline from a client that has closed its sending half keeps a full server from accepting.
func TestACloseCountsOnce(t *testing.T) {
	p := newTestPool()
	client, c := connect(t, p, 0)
	client.Close()
	watchUntilClose := func() time.Time {
		o := &observer{inputEnded: make(chan struct{}), hungUp: make(chan struct{})}
		w := c.WatchHangUp(o, false)
		<-o.inputEnded
		w.Stop()
		return p.watched.lastClose
	}
	first := watchUntilClose()
	second := watchUntilClose()
	if first.IsZero() || !second.Equal(first) {
		t.Errorf("the close is dated %v, and then %v", first, second)
	}
	if p.watched.closing != 0 {
		t.Errorf("%d sockets are still closing", p.watched.closing)
	}
}

// budgetOf returns a budget in which all clients together may hold so many bytes.
func budgetOf(clients int64) budget.Budget {
	return budget.New(budget.Limits{Clients: clients, Work: budget.DefaultWork})
}
