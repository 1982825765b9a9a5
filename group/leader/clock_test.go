package leader

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestStampClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wall := int64(1_000_000)
		c := &Clock{Wall: func() int64 { return wall }}
		if got := c.Stamp(1); got != 0 {
			t.Fatalf("a stamp before any exchange: %d", got)
		}
		if !c.Exchanged(1, []int64{wall + 5, wall - 3}, 3) {
			t.Fatal("clocks milliseconds apart were called far apart")
		}
		<-time.After(2 * time.Second)
		wall += 3_600_000 // the wall clock jumps: stamps go by monotonic time
		if got := c.Stamp(1); got != 1_002_000 {
			t.Errorf("stamp after 2 s and a jump: %d", got)
		}
		if got := c.Stamp(2); got != 0 {
			t.Errorf("a stamp from an exchange of another term: %d", got)
		}
		if c.Exchanged(1, []int64{wall - 3_600_000, wall - 3_600_001}, 3) {
			t.Error("an hour ahead of both others was called near")
		}
		if got := c.Stamp(1); got != 1_002_000 {
			t.Errorf("a bad exchange moved the stamps: %d", got)
		}
		if got := c.Skew(); got != 3_600_000 {
			t.Errorf("skew: %d", got)
		}
	})
}

func TestLowerMedianOfTwo(t *testing.T) {
	c := &Clock{Wall: func() int64 { return 60_000 }}
	if c.Exchanged(1, []int64{20_000}, 3) {
		t.Error("40 s ahead of the only other voter was called near")
	}
	c.Wall = func() int64 { return 20_000 }
	if !c.Exchanged(1, []int64{60_000}, 3) {
		t.Error("the clock behind must be able to lead")
	}
}

func TestNoMajorityNoVerdict(t *testing.T) {
	c := &Clock{Wall: func() int64 { return 1 }}
	if !c.Exchanged(1, nil, 3) || c.Stamp(1) != 0 {
		t.Error("an exchange with nobody counted")
	}
}

// laggingHost has only the Lag of a HostClock.
type laggingHost struct {
	HostClock
	lag int64
}

func (h laggingHost) Lag() int64 { return h.lag }

func TestStampsDoNotDependOnWhoLeads(t *testing.T) {
	const right = 1_000_000
	for name, c := range map[string]struct {
		own, lag int64
		others   []int64
	}{
		"a fast leader":                {own: right + 8000, others: []int64{right, right}},
		"a slow leader":                {own: right - 8000, others: []int64{right, right}},
		"a fast leader and one voter":  {own: right + 8000, lag: -8000, others: []int64{right}},
		"a slow leader and one voter":  {own: right - 8000, lag: 8000, others: []int64{right}},
		"one slow voter":               {own: right, others: []int64{right - 8000}},
		"one fast voter":               {own: right, others: []int64{right + 8000}},
		"a lag that no voter confirms": {own: right, lag: 3000, others: []int64{right}},
	} {
		synctest.Test(t, func(t *testing.T) {
			clock := &Clock{Wall: func() int64 { return c.own }, Host: laggingHost{lag: c.lag}}
			clock.Exchanged(1, c.others, 3)
			if got := clock.Stamp(1); got != right {
				t.Errorf("%s: the stamp is off by %d ms", name, got-right)
			}
		})
	}
}
