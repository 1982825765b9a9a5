package archive

import (
	"encoding/json"
	"testing"

	"shardkv/internal/backup/delta"
	"shardkv/internal/tooling/calltest"
)

func TestReleasedDocuments(t *testing.T) {
	calltest.Recorded(t, "0.5.0/manifest.json", documentCodec[manifest]())
	calltest.Recorded(t, "0.5.0/catalog.json", documentCodec[catalog]())

	calltest.Recorded(t, "0.7.0/manifest.json", documentCodec[manifest]())
	calltest.Recorded(t, "0.7.0/resume.json", documentCodec[delta.State]())

	calltest.Recorded(t, "0.8.0/manifest.json", documentCodec[manifest]())
	calltest.Recorded(t, "0.8.0/catalog.json", documentCodec[catalog]())
	calltest.Recorded(t, "0.8.0/resume.json", documentCodec[delta.State]())
}

func documentCodec[T any]() calltest.Codec[T] {
	return calltest.Codec[T]{
		Encode: func(v T) ([]byte, error) { return json.Marshal(v) },
		Decode: func(b []byte) (v T, err error) {
			err = json.Unmarshal(b, &v)
			return v, err
		},
	}
}
