package peers

import (
	"context"
	"testing"

	"shardkv/group"
	"shardkv/internal/consensus"
)

// PointFor gives the witness back as the point's clock.
func (g *fakeGroup) PointFor(ctx context.Context, w consensus.Witness) (group.Point, error) {
	point, err := g.Point(ctx)
	point.Clock = 1e6 + int64(w.Term)
	return point, err
}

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
