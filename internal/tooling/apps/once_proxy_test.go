//go:build apps

package apps

import (
	"bufio"
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
)

// mishap is what a faultyProxy does to a command.
type mishap string

const (
	noMishap    mishap = ""
	lostRequest mishap = "lost request"
	lostReply   mishap = "lost reply"
	timedOut    mishap = "TIMEOUT" // after the command has run
	tryAgain    mishap = "TRYAGAIN"
	clusterDown mishap = "CLUSTERDOWN"

	mishapEvery = 20 // commands, on average
)

var (
	mishaps = []mishap{lostRequest, lostReply, timedOut, tryAgain, clusterDown}
	// setUpCommands need no leader, so a node never refuses them for a while.
	setUpCommands = []string{"HELLO", "CLIENT", "SELECT", "INFO", "MULTI", "UNWATCH"}
)

// faultyProxy fails commands at random, at the moments that real faults seldom hit.
type faultyProxy struct {
	addr string

	mu             sync.Mutex
	ids            map[string]bool
	prefixes       int
	watchedMishaps map[mishap]bool // that have hit an EXEC after WATCH
}

func startFaultyProxy(t *testing.T, server string) *faultyProxy {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	p := &faultyProxy{addr: listener.Addr().String(), ids: map[string]bool{}, watchedMishaps: map[mishap]bool{}}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go p.serve(client, server)
		}
	}()
	return p
}

// serve passes on one command at a time.
func (p *faultyProxy) serve(client net.Conn, addr string) {
	defer client.Close()
	server, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	defer server.Close()
	commands := newFrameReader(client)
	replies := newFrameReader(server)
	var watching, queuing bool
	for {
		request, err := commands.next()
		if err != nil {
			return
		}
		name, id := describe(request)
		fault := chooseMishap(name, queuing && name != "EXEC")
		p.count(id, fault, watching && name == "EXEC")
		refused := fault == tryAgain || fault == clusterDown
		watching = name == "WATCH" || watching && name != "EXEC" && name != "UNWATCH"
		queuing = name == "MULTI" || queuing && name != "EXEC"

		switch {
		case fault == lostRequest:
			return
		case refused && name == "EXEC":
			request = []byte("DISCARD\r\n")
		case refused:
			request = []byte("PING\r\n")
		}
		_, _ = server.Write(request) // The read fails too.
		reply, err := replies.next()
		if err != nil || fault == lostReply {
			return
		}
		if fault != noMishap {
			reply = []byte("-" + fault + " says the proxy\r\n")
		}
		_, _ = client.Write(reply) // The next read fails too.
	}
}

func chooseMishap(name string, queued bool) mishap {
	every := mishapEvery
	if name == "EXEC" {
		every = 3 // Transactions have the most ways to go wrong.
	}
	if rand.IntN(every) > 0 || slices.Contains(setUpCommands, name) {
		return noMishap
	}
	if queued {
		return lostReply
	}
	return mishaps[rand.IntN(len(mishaps))]
}

func (p *faultyProxy) count(id string, fault mishap, watchedExec bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if id != "" {
		p.ids[id] = true
		p.prefixes++
	}
	if watchedExec && fault != noMishap {
		p.watchedMishaps[fault] = true
	}
}

func (p *faultyProxy) counts() (ids, prefixes, watchedMishaps int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.ids), p.prefixes, len(p.watchedMishaps)
}

// describe returns the name of a request's command, and the id of its prefix if it has one.
func describe(request []byte) (name, id string) {
	lines := strings.Split(string(request), "\r\n") // the count, and then each word after its length
	if strings.EqualFold(lines[2], "ONCE") {
		return strings.ToUpper(lines[8]), lines[4]
	}
	return strings.ToUpper(lines[2]), ""
}

// frameReader returns the bytes of one RESP value at a time.
type frameReader struct {
	values *bufio.Reader
	read   bytes.Buffer
}

func newFrameReader(r io.Reader) *frameReader {
	f := &frameReader{}
	f.values = bufio.NewReader(io.TeeReader(r, &f.read))
	return f
}

func (f *frameReader) next() ([]byte, error) {
	_, _, err := readValue(f.values)
	return f.read.Next(f.read.Len() - f.values.Buffered()), err
}
