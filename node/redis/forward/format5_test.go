package forward

import (
	"bytes"
	"reflect"
	"testing"

	"shardkv/internal/tooling/formattest"
	"shardkv/internal/wire"
)

func TestVersion5MessageIsUnchanged(t *testing.T) {
	got := ReadScript(wire.NewReader([]byte("\x01\x00\x04name\x03\x011\x03key\x03arg\x01\tpredicted")))
	want := Script{Function: true, Name: "name", Args: bytes.Fields([]byte("1 key arg")), Predicted: []string{"predicted"}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("read %+v", got)
	}

	message, _ := forwardCall.Request.Encode([][]byte{[]byte("one"), []byte("other")})
	formattest.Bytes(t, message, "\x02\x03one\x05other")
}
