package machine_test

import (
	"fmt"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/version"
)

func TestStaleHintsAreSwept(t *testing.T) {
	const keys = 2000
	for _, c := range []struct {
		name, first, then string
		hints             int // for each key
	}{
		{"deleted", "set k%d v ex 2592000", "del k%d", 0},
		{"persisted", "set k%d v ex 2592000", "persist k%d", 0},
		{"overwritten", "set k%d v ex 2592000", "set k%d w", 0},
		{"shortened", "set k%d v ex 2592000", "expire k%d 86400", 1},
		{"prolonged", "set k%d v ex 86400", "expire k%d 2592000", 1},
		{"field deleted", "hsetex k%d ex 2592000 fields 1 f v", "hdel k%d f", 0},
		{"field persisted", "hsetex k%d ex 2592000 fields 1 f v", "hpersist k%d fields 1 f", 0},
	} {
		for _, written := range []version.Cluster{version.V4, version.V5} {
			t.Run(fmt.Sprint(c.name, " at version ", written), func(t *testing.T) {
				s := newMovingShard(t)
				g := s.groups[0]
				g.step(machine.EncodeUpgrade(s.clock, written))
				for _, format := range []string{c.first, c.then} {
					for i := range keys {
						s.do(uint8(i%2), fmt.Sprintf(format, i))
					}
				}
				g.step(machine.EncodeUpgrade(s.clock, version.V5))
				for g.step(machine.EncodeTick(s.clock + 20_000)).More {
				}
				if got := countRows(g, 'x'); got != c.hints*keys {
					t.Errorf("%d hints are left, want %d", got, c.hints*keys)
				}
				for g.step(machine.EncodeTick(s.clock + 2_600_000_000)).More {
				}
				if got := countRows(g, 'd') + countRows(g, 'k'); c.hints > 0 && got > 0 {
					t.Errorf("%d keys have not expired", got)
				}
			})
		}
	}
}

func TestNewKeysCauseNoSweep(t *testing.T) {
	s := newMovingShard(t)
	s.groups[0].step(machine.EncodeUpgrade(s.clock, version.V5))
	for i := range 1000 {
		s.do(0, fmt.Sprintf("set k%d v ex 2592000", i%500))
		s.do(0, fmt.Sprintf("set plain%d v", i%500))
	}
	if got := countRows(s.groups[0], 'x'); got != 500 || countRows(s.groups[0], 'f') > 0 {
		t.Errorf("%d hints for 500 keys, or a table", got)
	}
}

func countRows(g *group, kind byte) (n int) {
	g.rows.Scan([]byte{kind}, []byte{kind}, func(_, _ []byte) bool {
		n++
		return true
	})
	return n
}
