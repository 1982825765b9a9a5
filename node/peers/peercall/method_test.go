package peercall

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/tooling/calltest"
	"shardkv/internal/transport"
)

var (
	echoCall = New(1, Uvarint, JSON[string]())
	errZero  = errors.New("zero")
)

func startEcho(all *calltest.Network, node string) Network {
	net := WithLoopback(node, all.Port(node))
	echoCall.Handle(net, func(_ context.Context, from string, n uint64) (string, error) {
		if n == 0 {
			return "", errZero
		}
		return fmt.Sprint(from, n, node), nil
	})
	return net
}

func TestAskAllLeavesOutFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := new(calltest.Network)
		a := startEcho(all, "a")
		startEcho(all, "b")
		startEcho(all, "hung")
		all.Isolate("hung", calltest.Hang)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		got := echoCall.AskAll(ctx, a, []string{"hung", "absent", "a", "b"}, 7)
		if !maps.Equal(got, map[string]string{"a": "a7a", "b": "a7b"}) {
			t.Errorf("answers: %v", got)
		}
		if n := all.Calls.Load(); n != 3 {
			t.Errorf("%d calls crossed the network, want one for each other node", n)
		}
	})
}

func TestErrorsKeepTheirIdentity(t *testing.T) {
	a := startEcho(new(calltest.Network), "a")
	for node, want := range map[string]error{"a": errZero, "absent": transport.ErrNotSent} {
		if _, err := echoCall.Ask(t.Context(), a, node, 0); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", node, err, want)
		}
	}
	if _, err := New(2, Empty, Empty).Ask(t.Context(), a, "a", None{}); !errors.Is(err, transport.ErrNotSent) {
		t.Errorf("a kind without a handler: %v", err)
	}
}

func TestOnlyTheCodecsBytesTravel(t *testing.T) {
	a := startEcho(new(calltest.Network), "a")
	for request, want := range map[string]string{"\xac\x02": `"a300a"`, "\xac": "", "\x01\x01": ""} {
		got, err := a.Ask(t.Context(), "a", echoCall.Kind, []byte(request))
		if string(got) != want || (err != nil) != (want == "") {
			t.Errorf("%q: %q, %v; want %q", request, got, err, want)
		}
	}
}
