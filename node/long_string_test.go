package node

import (
	"fmt"
	"strings"
	"testing"

	"shardkv/internal/kv"
)

func TestLongStringsAreUsedInPart(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		n := twoGroups(t)
		settle()
		r := txnRig{txnClient: newTxnClient(t, n), nodes: [2]*Node{n}}

		for _, format := range []string{"SETBIT bits %d 1", "SETBIT largest %d0 1", "BITFIELD fields SET u4 %d 9", "SETRANGE text %d x"} {
			var lines []string
			for i := range 250 {
				lines = append(lines, fmt.Sprintf(format, 1+i*28_000))
			}
			before := r.logged()
			r.do("%s", strings.Join(lines, ";"))
			if entries := r.logged() - before; entries > 6 {
				t.Errorf("%d entries for 250 of %q, want at most 6", entries, format)
			}
		}
		r.want("250 250 500 1000", "BITCOUNT bits; BITCOUNT largest; BITCOUNT fields; BITCOUNT text")

		// Reads alone have a string divided into pages, which no client can take for a write.
		value := strings.Repeat("a", 500_000)
		r.want("OK", "SET read %s", value)
		watches, err := r.Watch(t.Context(), []kv.Key{{Name: "read"}}, false)
		if err != nil {
			t.Fatal(err)
		}
		inOneRow := r.do("MEMORY USAGE read")
		await(t, "pages", func() bool {
			r.want("1 500000 aa", "GETBIT read 1; STRLEN read; GETRANGE read 4095 4096")
			return r.do("MEMORY USAGE read") != inOneRow
		})
		req := multi("GET read")
		req.Watches = watches
		if got := r.run(req); got != value {
			t.Errorf("a watching transaction read %.20q", got)
		}
	})
}
