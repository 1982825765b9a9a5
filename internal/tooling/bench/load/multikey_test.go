package load

import (
	"bufio"
	"bytes"
	"strings"
	"testing"
	"time"
)

func TestTransactionKeys(t *testing.T) {
	for op, within := range map[string]bool{TxnWithin: true, TxnAcross: false} {
		s, batch := Spec{Op: op, Keys: 3, Value: 1, Owners: []uint32{1, 2, 3, 1}}, make([]Request, 100)
		newGenerator(s, 0).fill(batch)
		for _, r := range batch {
			if bytes.Equal(r.Key, r.More[0]) || (s.group(r.Key) == s.group(r.More[0])) != within {
				t.Fatalf("%s: %s and %s", op, r.Key, r.More[0])
			}
		}
	}
}

func TestOnlyCommitsCount(t *testing.T) {
	for exec, want := range map[string]bool{"*2 +OK +OK ": true, "*2 -ERR +OK ": false, "-TRYAGAIN ": false, "*-1 ": false} {
		r := bufio.NewReader(strings.NewReader(strings.ReplaceAll("+OK +QUEUED +QUEUED "+exec, " ", "\r\n")))
		q := Request{Op: OpTxn, More: make([][]byte, 1)}
		if err := readReply(r, &q); (err == nil && q.Err == nil) != want || r.Buffered() > 0 {
			t.Errorf("%s: %v, %v, %d bytes left", exec, err, q.Err, r.Buffered())
		}
	}
}

func TestSlowestShare(t *testing.T) {
	clients := []*client{{}, {}}
	clients[0].hist.Add(time.Millisecond, 3)
	clients[1].hist.Add(time.Millisecond, 1)
	if got := total(clients, 1, usage{}, usage{}).SlowestShare; got != 0.5 {
		t.Errorf("got %v, want 0.5", got)
	}
}
