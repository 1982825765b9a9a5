package peers

import (
	"context"
	"reflect"
	"testing"
	"testing/synctest"

	"shardkv/group"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/transport"
	"shardkv/internal/wave"
	"shardkv/node/peers/rpc"
)

// readRecorder keeps the request and the answer of the last read.
type readRecorder struct {
	rpc.Network
	request, answer []byte
}

func (n *readRecorder) Ask(ctx context.Context, node string, k transport.Kind, req []byte) ([]byte, error) {
	answer, err := n.Network.Ask(ctx, node, k, req)
	if k == transport.KindRead {
		n.request = req
		n.answer = answer
	}
	return answer, err
}

// This pins the call as a whole. Package wave pins each field of its own parts.
func TestVersion7ReadIsUnchanged(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		sender := r.nodes["a"]
		sender.host(2).set(consensus.Status{Term: 5}, nil)
		r.nodes["b"].host(2)
		r.nodes["b"].host(4).set(consensus.Status{Term: 6}, nil)
		recorder := &readRecorder{Network: sender.net}
		synctest.Wait()
		sender.calls.Net = recorder

		reads := []group.Read{{Shard: 3, Command: kv.Command{Op: kv.OpGet, Room: 300, Args: [][]byte{[]byte("key")}}}}
		replies, a, err := sender.ReadWave(t.Context(), "b", 2, reads, &wave.Request{SenderConfirms: true, TermsOf: []shard.GID{4}})
		formattest.Bytes(t, recorder.request, "\x01\na.00000001\x05\x02\x01\x03\x01\x01\x03key\xac\x02\x01\x01\x04\x00")
		formattest.Bytes(t, recorder.answer, "\x01\x00\x01\x00\x03\x03key\x00\x00\x00\x00\x00\x01\nb.00000001\x06\x00")
		if err != nil || len(replies) != 1 || !reflect.DeepEqual(a.Witnesses, []wave.Witness{{Server: server("b"), Term: 6}}) {
			t.Errorf("read %+v and %+v: %v", replies, a, err)
		}
	}, "a", "b")
}
