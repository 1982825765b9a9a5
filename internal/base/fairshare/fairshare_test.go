package fairshare

import "testing"

func TestSharesFollowTheReplicas(t *testing.T) {
	const own = 4 << 20
	pools := New(Sizes{Rings: 8 << 20})
	joined := 0
	for _, step := range []struct {
		replicas int
		want     int64
	}{{0, own}, {2, own}, {8, 1 << 20}, {64, minShare}, {4, 2 << 20}} {
		for ; joined < step.replicas; joined++ {
			pools.Join()
		}
		for ; joined > step.replicas; joined-- {
			pools.Leave()
		}
		if got := pools.Rings.Limit(own); got != step.want {
			t.Errorf("%d replicas have %d bytes each, want %d", joined, got, step.want)
		}
		if got := pools.Queues.Limit(own); got != own {
			t.Errorf("a pool without a size leaves %d bytes", got)
		}
	}
}
