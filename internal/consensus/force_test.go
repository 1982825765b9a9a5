package consensus

import (
	"testing"
	"testing/synctest"
)

// A forced replica commits its tail or drops it, appends the commands once however
// often it is opened, and grows again.
func TestForce(t *testing.T) {
	t.Parallel()
	for _, drop := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			r := w.form("a", "b", "c")
			w.propose(r, "committed")
			id, force := r.c.ID, &Force{Term: 1 << 32, Commands: [][]byte{[]byte("forced")}}
			for _, other := range w.others(r) {
				w.stop(other)
			}
			if _, err := r.Propose(t.Context(), []byte("tail")); err == nil {
				t.Fatal("committed without a majority")
			}
			want := []string{"committed", "tail", "forced", "later"}
			if drop {
				want = []string{"committed", "forced", "later"}
				if err := r.Commands(t.Context(), 0, func(index uint64, _ []byte) { force.DropFrom = index }); err != nil {
					t.Fatal(err)
				}
			}
			w.tune = func(c *Config) {
				if c.ID == id {
					c.Force = force
				}
			}
			restart := func() { w.stop(id); w.start(id) }
			restart()
			restart() // before it has led
			w.propose(w.leader(), "later")
			w.start("d")
			if err := w.leader().AddVoter(t.Context(), "d"); err != nil {
				t.Fatal(err)
			}
			restart()
			if st := w.leader().Status(); len(st.Servers) != 2 || st.Term <= force.Term {
				t.Errorf("servers %v in term %d", st.Servers, st.Term)
			}
			w.same(want...)
		})
	}
}
