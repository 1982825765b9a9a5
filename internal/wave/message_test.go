package wave

import (
	"reflect"
	"testing"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/wire"
)

var (
	sampleRequest = Request{SenderConfirms: true, TermsOf: []shard.GID{3}, Since: []Mark{{}, {Replica: 4, Writes: 5}}}
	sampleAnswer  = Answer{
		Mark: Mark{Replica: 4, Writes: 6}, Micros: 7, Quorum: Quorum{Term: 8, Missing: 1, Voters: []string{"x", "y"}},
		Witnesses: []Witness{{"z", 9}}, Lookups: []Lookups{{}, {Hits: 2, Misses: 3}},
	}
)

func TestVersion7MessagesAreUnchanged(t *testing.T) {
	const request = "\x01\x01\x03\x02\x00\x00\x04\x05"
	const answer = "\x04\x06\x07\x08\x01\x02\x01x\x01y\x01\x01z\x09\x02\x00\x00\x02\x03"
	formattest.Bytes(t, sampleRequest.Append(nil), request)
	formattest.Bytes(t, sampleAnswer.Append(nil), answer)
	confirmed := Answer{Quorum: Quorum{Term: 8, Voters: []string{"x"}}} // It does not send its voters.
	formattest.Bytes(t, confirmed.Append(nil), "\x00\x00\x00\x08\x00\x00\x00")
	r := wire.NewReader([]byte(request + answer))
	q := ReadRequest(r)
	a := ReadAnswer(r, &q)
	if err := r.Close(); err != nil || !reflect.DeepEqual(q, sampleRequest) || !reflect.DeepEqual(a, sampleAnswer) {
		t.Errorf("read %+v and %+v: %v", q, a, err)
	}
}

func FuzzMessages(f *testing.F) {
	f.Add(sampleAnswer.Append(sampleRequest.Append(nil)))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := wire.NewReader(data)
		q := ReadRequest(r)
		a := ReadAnswer(r, &q)
		if r.Close() != nil {
			return
		}
		if again := ReadAnswer(wire.NewReader(a.Append(nil)), &q); !reflect.DeepEqual(a, again) {
			t.Errorf("%+v became %+v", a, again)
		}
	})
}
