package clientio

import (
	"io"
	"net"
	"testing"
	"time"
)

// If this fails, a busy node runs the commands of clients that have long left, or drops those of printf | nc.
func TestLateLookTellsAHangUpFromAHalfClose(t *testing.T) {
	for wait, hangUp := range map[time.Duration]bool{0: false, 2 * hangUpAfter: true} {
		client, c := connect(t, newTestPool(), 0)
		io.WriteString(client, "PING\r\n")
		<-time.After(wait)
		client.(*net.TCPConn).CloseWrite()
		<-time.After(2 * hangUpAfter)
		if _, err := c.Next(nil); err != nil || hasGivenUp(c.output.raw, input{}) != hangUp {
			t.Errorf("after %v: %v; given up: %v", wait, err, hasGivenUp(c.output.raw, input{}))
		}
		c.Writer.Bulk([]byte("reply"))
		c.Flush()
		client.Read(make([]byte, 100))
		if hasGivenUp(c.output.raw, input{}) {
			t.Error("the acknowledgement of a reply passes for a late close")
		}
	}
}

// If this fails, each client with TLS that gives up under overload holds back the node's writes.
func TestClosingAlertIsNoInput(t *testing.T) {
	for last, hangUp := range map[int]bool{closingBytes - 1: true, 2 * closingBytes: false} {
		client, c := connect(t, newTestPool(), 0)
		io.WriteString(client, "PING\r\n")
		if _, err := c.Next(nil); err != nil {
			t.Fatal(err)
		}
		before := inputOf(c.output.raw)
		<-time.After(2 * hangUpAfter)
		client.Write(make([]byte, last))
		client.(*net.TCPConn).CloseWrite()
		<-time.After(resetPoll)
		if hasGivenUp(c.output.raw, before) != hangUp {
			t.Errorf("with %d bytes before the close, given up: %v", last, !hangUp)
		}
	}
}

func TestClientThatLeftBeforeItsAcceptanceIsNotRead(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	io.WriteString(client, "PING\r\n")
	<-time.After(2 * hangUpAfter)
	client.Close()
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	c := newTestPool().NewConn(accepted, func() {})
	defer c.Close()
	if requests, err := c.Next(nil); err == nil {
		t.Errorf("read %d commands", len(requests))
	}
}
