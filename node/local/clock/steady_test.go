package clock

import (
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/logtime"
)

const day = 24 * time.Hour

// host is a steady clock over a wall clock that is off by offset.
type host struct {
	*Steady
	offset time.Duration
}

func newHost(offset time.Duration) *host {
	h := &host{offset: offset}
	h.Steady = NewSteady(func() int64 { return time.Now().Add(h.offset).UnixMilli() })
	h.use(logtime.Latest{})
	return h
}

func (h *host) wantOff(t *testing.T, want time.Duration) {
	t.Helper()
	if got := time.Until(time.UnixMilli(h.Now())); got != want {
		t.Errorf("the steady clock is off by %v, want %v", got, want)
	}
}

func TestOnlyLastingJumpsAreFollowed(t *testing.T) {
	type phase struct{ offset, lasts, want time.Duration }
	const short = followAfter - time.Second
	for name, phases := range map[string][]phase{
		"ahead and back": {{day, short, 0}, {0, time.Hour, 0}},
		"back and ahead": {{-day, short, 0}, {0, time.Hour, 0}},
		"a few seconds":  {{5 * time.Second, short, 0}},
		"repeated":       {{day, short, 0}, {0, time.Second, 0}, {day, short, 0}},
		"growing":        {{time.Minute, short, 0}, {day, short, 0}},
		"lasting":        {{day, followAfter, day}, {0, short, day}, {0, time.Second, 0}},
		"adjustment":     {{time.Second, 0, time.Second}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHost(0)
				for _, p := range phases {
					h.offset = p.offset
					h.Now()
					<-time.After(p.lasts)
					h.wantOff(t, p.want)
				}
			})
		})
	}
}

func TestSuspensionIsNoJump(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(0)
		h.offset = time.Hour
		h.resume(time.Hour)
		h.wantOff(t, time.Hour)
	})
}

func TestComparison(t *testing.T) {
	type offsets = []time.Duration
	for name, c := range map[string]struct {
		start, wall, want time.Duration // offsets of this host
		confirmed         bool
		running, starting offsets // of the others' steady clocks
	}{
		"start during a jump":          {start: day, wall: day, running: offsets{0, 0}},
		"start during a jump back":     {start: -day, wall: -day, running: offsets{0, 0}},
		"two start during a jump":      {start: day, wall: day, running: offsets{0}, starting: offsets{day}},
		"all start after a long stop":  {start: day, wall: day, starting: offsets{day, day}, want: day},
		"all start, this one wrong":    {start: day, wall: day, starting: offsets{0, 0}},
		"two start, the other behind":  {starting: offsets{-day}},
		"the only other node is ahead": {running: offsets{day}},
		"one of two others is behind":  {running: offsets{-day, 0}},
		"a wrong clock is corrected":   {start: -day, confirmed: true, running: offsets{0, 0}},
		"a jump to one wrong node":     {wall: day, confirmed: true, running: offsets{day, 0}},
		"the others are wrong":         {wall: time.Hour, confirmed: true, running: offsets{day, day}},
		"the others start in the jump": {wall: day, confirmed: true, starting: offsets{day, day}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHost(c.start)
				h.offset, h.confirmed = c.wall, c.confirmed
				var samples []sample
				for i, offset := range append(c.running, c.starting...) {
					now := time.Now().Add(offset).UnixMilli()
					samples = append(samples, sample{time: now, wall: now, confirmed: i < len(c.running)})
				}
				h.compare(samples, len(samples), true)
				h.wantOff(t, c.want)
			})
		})
	}
}
