//go:build apps

package apps

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// mishap is what a faultyProxy does to a request.
type mishap string

const (
	noMishap    mishap = ""
	lostRequest mishap = "lost request"
	lostReply   mishap = "lost reply" // Those that were sent with it run too.
	hangUp      mishap = "hang-up after the reply"
	stall       mishap = "stall"   // is lostReply, but the connection stays open for stallTime.
	silence     mishap = "silence" // is lostReply, but no connection gets a reply or is closed for silenceTime.
	lateReply   mishap = "late"    // comes after silenceTime, on a connection that stays sound.

	timedOut    mishap = "TIMEOUT" // after the command has run
	tryAgain    mishap = "TRYAGAIN"
	clusterDown mishap = "CLUSTERDOWN"
	readOnly    mishap = "READONLY" // for the rest of the connection, as at a standby

	stallTime   = time.Second
	silenceTime = 4 * time.Second
)

// setUpCommands need no leader, so a node never refuses them for a while.
var setUpCommands = []string{"HELLO", "AUTH", "CLIENT", "SELECT", "INFO", "PING", "MULTI", "UNWATCH", "COMMAND"}

// request is a command as a faultyProxy sees it.
type request struct {
	name        string
	id          string // of its prefix, if it has one
	needsLeader bool   // So a node may answer it with an error that asks for a repetition.
}

// mishaps returns what can befall a request, leaving out what takes long.
func (r request) mishaps() []mishap {
	if !r.needsLeader {
		return []mishap{lostRequest, lostReply, hangUp}
	}
	return []mishap{lostRequest, lostReply, hangUp, timedOut, tryAgain, clusterDown, readOnly}
}

// faultyProxy fails chosen requests, at the moments that real faults seldom hit.
type faultyProxy struct {
	addr   string
	server string
	choose func(step int, r request) mishap // The steps count the requests of all connections.
	meddle func()                           // runs after a request has met a mishap, and before the client can notice
	stop   context.CancelFunc

	mu          sync.Mutex
	requests    []request
	silentUntil time.Time
}

func startFaultyProxy(t *testing.T, server string, choose func(int, request) mishap, meddle func()) *faultyProxy {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	ctx, stop := context.WithCancel(t.Context())
	context.AfterFunc(ctx, func() { listener.Close() })
	p := &faultyProxy{addr: listener.Addr().String(), server: server, choose: choose, meddle: meddle, stop: stop}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go p.serve(client)
		}
	}()
	return p
}

// serve passes on one request at a time.
func (p *faultyProxy) serve(client net.Conn) {
	defer client.Close()
	if p.awaitSilence() {
		return
	}
	server, err := net.Dial("tcp", p.server)
	if err != nil {
		return
	}
	defer server.Close()
	requests := newFrameReader(client)
	replies := newFrameReader(server)
	pass := func(frame []byte) ([]byte, error) {
		_, _ = server.Write(frame) // The read fails too.
		return replies.next()
	}
	var queuing, atStandby bool
	for {
		frame, err := requests.next()
		if err != nil {
			return
		}
		r := describe(frame, queuing)
		queuing = r.name == "MULTI" || queuing && r.name != "EXEC"
		fault := p.choose(p.note(r), r)
		if atStandby && r.needsLeader {
			fault = readOnly
		}

		switch fault {
		case lostRequest:
			p.meddle()
			return
		case tryAgain, clusterDown, readOnly:
			atStandby = fault == readOnly
			frame = []byte("PING\r\n")
			if r.name == "EXEC" {
				frame = []byte("DISCARD\r\n")
			}
		case silence:
			p.mu.Lock()
			p.silentUntil = time.Now().Add(silenceTime)
			p.mu.Unlock()
		}
		reply, err := pass(frame)
		if err != nil {
			return
		}

		switch fault {
		case lostReply, stall, silence:
			for requests.values.Buffered() > 0 {
				if frame, err = requests.next(); err != nil {
					return
				}
				p.note(describe(frame, true))
				_, _ = pass(frame) // Nobody gets the reply.
			}
			p.meddle()
			if fault == stall {
				<-time.After(stallTime)
			}
			p.awaitSilence()
			return
		case timedOut, tryAgain, clusterDown, readOnly:
			reply = []byte("-" + fault + " says the proxy\r\n")
			p.meddle()
		case hangUp:
			p.meddle()
		case lateReply:
			<-time.After(silenceTime)
		}
		if _, err := client.Write(reply); err != nil || fault == hangUp {
			return
		}
	}
}

// awaitSilence waits until a silence is over, and says whether there was one.
func (p *faultyProxy) awaitSilence() bool {
	p.mu.Lock()
	left := time.Until(p.silentUntil)
	p.mu.Unlock()
	<-time.After(left)
	return left > 0
}

// note returns the step of a new request.
func (p *faultyProxy) note(r request) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests = append(p.requests, r)
	return len(p.requests) - 1
}

func (p *faultyProxy) seen() []request {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.requests)
}

func describe(frame []byte, queuing bool) request {
	var r request
	lines := strings.Split(string(frame), "\r\n")[1:] // each word after its length
	for strings.EqualFold(lines[1], "ONCE") {
		r.id = lines[3]
		lines = lines[6:]
	}
	r.name = strings.ToUpper(lines[1])
	r.needsLeader = r.name == "EXEC" || !queuing && !slices.Contains(setUpCommands, r.name)
	return r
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
