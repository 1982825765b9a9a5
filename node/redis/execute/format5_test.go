package execute

import (
	"bytes"
	"reflect"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/formattest"
	"shardkv/node/access/acl"
	"shardkv/node/messaging/pubsub"
	"shardkv/node/redis/command"
)

// chainOfVersion5 has an item of each kind. The script is the last.
func chainOfVersion5() *chain {
	script := &call{
		cmd:  command.Lookup([]byte("fcall")),
		args: bytes.Fields([]byte("fcall name 1 key arg")),
		tx:   &transaction{script: &evalCall{name: "name", predicted: []string{"predicted"}}},
	}
	get := kv.Command{Op: kv.OpGet, Args: [][]byte{[]byte("data")}}
	return &chain{items: []item{{data: get}, {call: new(call)}, {call: script}}, replies: make([]kv.Reply, 3)}
}

func TestVersion5RequestIsUnchanged(t *testing.T) {
	formattest.Bytes(t, chainOfVersion5().encodeRequest(&acl.User{Name: "user", Access: acl.Write}, 5, true),
		"\x04user\x02\x00\x01\x00\x00\x01\x00\x05\x01\x03\x01\x01\x01\x04data\x00\x02\x01\x00\x04name\x03\x011\x03key"+
			"\x03arg\x01\tpredicted")
}

// A result is both sent and stored in a receipt.
func TestVersion5ResultIsUnchanged(t *testing.T) {
	const released = "\x03\x03\x05value\x02(\x01\x02\achannel\apayload\x01\x06\awritten"
	sent := chainOfVersion5()
	sent.ran = 3
	sent.replies[0] = kv.BulkReply([]byte("value"))
	script := sent.items[2].call
	script.reply = kv.IntReply(20)
	script.messages = []pubsub.Message{{Kind: 2, Channel: []byte("channel"), Payload: []byte("payload")}}
	written := map[kv.Key]bool{{DB: 6, Name: "written"}: true}
	result, _ := sent.appendResult(nil, written)
	formattest.Bytes(t, result, released)

	received := chainOfVersion5()
	keys, ok := received.readResult([]byte(released))
	if !ok || !reflect.DeepEqual(keys, written) || !reflect.DeepEqual(received, sent) {
		t.Errorf("read %+v and the keys %v, %t", received, keys, ok)
	}
}
