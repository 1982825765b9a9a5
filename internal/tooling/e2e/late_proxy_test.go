//go:build e2e

package e2e

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"

	"shardkv/internal/transport"
	"shardkv/internal/wire"
)

// Numbers in the protocol of the peer port.
const (
	streamOfAsks  = 4
	statusExpired = 4
)

// sameExpiry is how far apart the expiries of one request's calls may be.
const sameExpiry = lateTimeout / 8

// callHolder stands before the peer ports of a cluster, and holds chosen calls back. All others
// pass, so that a request gets as far as the call that changes something.
type callHolder struct {
	mu          sync.Mutex
	from        string         // the id of a node
	kind        transport.Kind // 0 holds none
	text        string         // that a held call contains
	held        map[callID][]byte
	firstExpiry map[peerLink]uint64 // of the held calls, in ms of the receiver's clock
	answers     []byte              // the status of each released call
}

type peerLink struct {
	from   string
	server net.Conn
}

type callID struct {
	peerLink
	number uint64
}

func (h *callHolder) choose(from string, kind transport.Kind, text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.from, h.kind, h.text = from, kind, text
	h.firstExpiry = map[peerLink]uint64{}
}

// state returns the number of held calls that have no answer, and the status of the others.
func (h *callHolder) state() (int, []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.held), h.answers
}

func (h *callHolder) release(t *testing.T) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.answers = nil
	for id, call := range h.held {
		must(t, writeFrame(id.server, call))
	}
}

// listen returns the address to advertise in place of target.
func (h *callHolder) listen(t *testing.T, target string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go h.relay(client, target)
		}
	}()
	return l.Addr().String()
}

func (h *callHolder) relay(client net.Conn, target string) {
	defer client.Close()
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer server.Close()
	preface := wire.NewReader(copyPreface(server, client))
	asks := preface.Byte() == streamOfAsks
	link := peerLink{preface.String(), server}
	copyPreface(client, server)
	pass := func(to, from net.Conn, holds func(peerLink, *wire.Reader, []byte) bool) {
		defer to.Close()
		if !asks {
			_, _ = io.Copy(to, from)
			return
		}
		for frame := readFrame(from); frame != nil; frame = readFrame(from) {
			for r := wire.NewReader(frame); r.Len() > 0 && r.Err() == nil; {
				rest := frame[len(frame)-r.Len():]
				if !holds(link, r, rest) && writeFrame(to, rest[:len(rest)-r.Len()]) != nil {
					return
				}
			}
		}
	}
	go pass(client, server, h.noteAnswer)
	pass(server, client, h.holdsCall)
}

func (h *callHolder) holdsCall(link peerLink, r *wire.Reader, rest []byte) bool {
	number, kind, _, body, expiry := r.Uvarint(), r.Byte(), r.Uvarint(), r.Bytes(), r.Uvarint()
	h.mu.Lock()
	defer h.mu.Unlock()
	if link.from != h.from || transport.Kind(kind) != h.kind || !bytes.Contains(body, []byte(h.text)) {
		return false
	}
	// A node fences a write as soon as its time is up. That call has a later expiry, and must pass.
	first, again := h.firstExpiry[link]
	if !again {
		h.firstExpiry[link] = expiry
	} else if kind == byte(dataCall) && h.text == "" && expiry > first+uint64(sameExpiry.Milliseconds()) {
		return false
	}
	h.held[callID{link, number}] = rest[:len(rest)-r.Len()]
	return true
}

func (h *callHolder) noteAnswer(link peerLink, r *wire.Reader, _ []byte) bool {
	number, status, _, _ := r.Uvarint(), r.Byte(), r.Bytes(), r.Uvarint()
	h.mu.Lock()
	defer h.mu.Unlock()
	if id := (callID{link, number}); h.held[id] != nil {
		delete(h.held, id)
		h.answers = append(h.answers, status)
	}
	return false
}

// copyPreface returns the body of a preface or its answer. A broken connection shows at its next use.
func copyPreface(to io.Writer, from io.Reader) []byte {
	from = io.TeeReader(from, to)
	var prefix [7]byte
	_, _ = io.ReadFull(from, prefix[:])
	body := make([]byte, binary.BigEndian.Uint16(prefix[5:]))
	_, _ = io.ReadFull(from, body)
	return body
}

func readFrame(from io.Reader) []byte {
	var size uint32
	if binary.Read(from, binary.BigEndian, &size) != nil {
		return nil
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(from, frame); err != nil {
		return nil
	}
	return frame
}

func writeFrame(to io.Writer, frame []byte) error {
	_, err := to.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
	return err
}
