package consensus

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"shardkv/internal/consensus/snapshot"
)

// If this fails, what one replica writes another does not read, or damage
// passes for content.
func TestEnvelope(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		data := rapid.SliceOf(rapid.Byte()).Draw(t, "data")
		kind := rapid.SampledFrom([]Kind{Command, TermStart}).Draw(t, "kind")
		b := seal(kind, data)
		k, got, err := unseal(b)
		if err != nil || k != kind || !bytes.Equal(got, data) {
			t.Fatalf("%v %q %v", k, got, err)
		}
		i := rapid.IntRange(0, len(b)*8-1).Draw(t, "bit")
		b[i/8] ^= 1 << (i % 8)
		if _, _, err := unseal(b); err == nil {
			t.Fatalf("bit %d turned unnoticed", i)
		}
		if _, _, err := unseal(b[:rapid.IntRange(0, len(b)-1).Draw(t, "cut")]); err == nil {
			t.Fatal("cut short unnoticed")
		}
	})
}

func FuzzUnseal(f *testing.F) {
	f.Add(seal(Command, []byte("x")))
	f.Add(seal(TermStart, nil))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		if k, data, err := unseal(b); err == nil && !bytes.Equal(seal(k, data), b) {
			t.Fatal("not what seal makes")
		}
	})
}

func FuzzDecodeMembership(f *testing.F) {
	f.Add(snapshot.EncodeMembership(configurationOf([]Server{{ID: "a", Voter: true}, {ID: "b"}})))
	f.Add([]byte{1, 0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := snapshot.DecodeMembership(b)
		if err != nil {
			return
		}
		again, err := snapshot.DecodeMembership(snapshot.EncodeMembership(configurationOf(serversOf(c))))
		if err != nil || len(again.Servers) != len(c.Servers) {
			t.Fatal(again, err)
		}
	})
}
