package transport

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"shardkv/internal/version"
)

var prefaces = []preface{
	{Version: version.V1, From: identity("a"), Target: "b", Type: streamCalls},
	{Version: version.V1, From: Identity{Node: "a"}, Target: "b", Type: streamBulk},
	{Version: version.Latest, From: identity("a"), Target: "b", Type: streamRaft, Group: 1<<32 - 1, Epoch: 1 << 60, Server: "b.00000001"},
}

func TestPrefaceRoundTrip(t *testing.T) {
	for _, p := range prefaces {
		in := bytes.NewReader(append(p.encode(), "next"...))
		got, err := readPreface(in)
		if err != nil || got != p {
			t.Errorf("%+v read as %+v, %v", p, got, err)
		}
		if in.Len() != 4 {
			t.Errorf("%d bytes left of what follows", in.Len())
		}
	}
	id, v, err := readAnswer(bytes.NewReader(encodeAccept(identity("b"), version.V1)))
	if err != nil || id != identity("b") || v != version.V1 {
		t.Errorf("answer read as %+v, %v", id, err)
	}
	long := strings.Repeat("reason ", 1000)
	if _, _, err := readAnswer(bytes.NewReader(encodeRefuse(long))); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "reason") {
		t.Errorf("refusal read as %v", err)
	}
}

// If this fails, nodes of two releases connect all the same and then refuse each
// other call by call, or do not say what is to be done.
func TestForeignVersionsAreNamed(t *testing.T) {
	const advice = "run the same release of shardkv on both"
	for _, v := range []byte{1, byte(version.Latest) + 1 + versionOffset} {
		b := prefaces[0].encode()
		b[4] = v
		want := fmt.Sprintf("cluster version %d, the other supports 1 to %d: %s", int(v)-versionOffset, version.Latest, advice)
		if _, err := readPreface(bytes.NewReader(b)); err == nil || errors.Is(err, errNotPeer) || !strings.Contains(err.Error(), want) {
			t.Errorf("preface of version %d: %v", v, err)
		}
		b = encodeAccept(identity("b"), version.V1)
		b[4] = v
		if _, _, err := readAnswer(bytes.NewReader(b)); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), advice) {
			t.Errorf("accepted by version %d: %v", v, err)
		}
	}
	b := encodeRefuse("peer protocol version 2, this node speaks 1")
	b[4] = 1
	if _, _, err := readAnswer(bytes.NewReader(b)); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), advice) {
		t.Errorf("refused by version 1: %v", err)
	}
	b = encodeRefuse("too old")
	b[4] = 9
	if _, _, err := readAnswer(bytes.NewReader(b)); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "too old") {
		t.Errorf("newer refusal: %v", err)
	}
	if _, err := readPreface(strings.NewReader("GET / HTTP/1.1\r\n\r\n")); !errors.Is(err, errNotPeer) {
		t.Errorf("HTTP: %v", err)
	}
}

func FuzzPreface(f *testing.F) {
	for _, p := range prefaces {
		f.Add(p.encode()[prefixLen:])
	}
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, body []byte) {
		p, err := decodePreface(body)
		if err != nil {
			return
		}
		if again, err := decodePreface(p.encode()[prefixLen:]); err != nil || again != p {
			t.Errorf("%+v, again %+v, %v", p, again, err)
		}
	})
}

func FuzzAnswer(f *testing.F) {
	f.Add(byte(4), encodeAccept(identity("b"), version.V1)[prefixLen:])
	f.Add(byte(4), encodeRefuse("no")[prefixLen:])
	f.Fuzz(func(t *testing.T, v byte, body []byte) {
		if id, _, err := decodeAnswer(v, body); err == nil && (v < 4 || v > byte(version.Latest)+versionOffset) {
			t.Errorf("version %d accepted as %+v", v, id)
		}
	})
}
