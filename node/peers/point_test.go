package peers

import (
	"testing"
)

func TestPointHasAWitness(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		follower, _ := led(t, r)
		p := r.nodes["a"].Peers
		point, err := p.reader.Point(1)
		if witnessed := point.Clock == 1e6+int64(follower.Term()); err != nil || !witnessed {
			t.Errorf("%+v, %v", point, err)
		}
	}, "a", "b")
}
