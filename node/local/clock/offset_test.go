package clock

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/logtime"
)

const year = 365 * day

// cluster is some hosts, and the log of a group that the first one leads.
type cluster struct {
	hosts  []*host
	log    logtime.Latest
	cutOff bool // the hosts are no quorum
}

// boot starts all hosts anew, with clocks that are off by so much.
func (c *cluster) boot(offsets ...time.Duration) {
	c.hosts = nil
	for _, offset := range offsets {
		c.hosts = append(c.hosts, newHost(offset))
	}
	c.run(2 * time.Second)
}

// shift sets the clocks of running hosts.
func (c *cluster) shift(offsets ...time.Duration) {
	for i, offset := range offsets {
		c.hosts[i].offset = offset
	}
	c.run(2 * time.Second)
}

// run has each host compare its clock, and the leader log an entry, once a second.
func (c *cluster) run(d time.Duration) {
	for range d / time.Second {
		<-time.After(time.Second)
		for _, h := range c.hosts {
			latest := h.use(c.log).latest
			var samples []sample
			for _, other := range c.hosts {
				if other != h {
					samples = append(samples, other.use(latest).sample())
				}
			}
			h.compare(samples, len(samples), !c.cutOff)
		}
		c.log = c.log.Merge(logtime.Latest{Time: c.hosts[0].Now(), Offset: c.hosts[0].Offset()})
	}
}

// want checks how far all hosts put log time ahead of the true time, and their offset.
func (c *cluster) want(t *testing.T, ahead, offset time.Duration) {
	t.Helper()
	for i, h := range c.hosts {
		gotAhead := time.Until(time.UnixMilli(h.Now()))
		gotOffset := time.Duration(h.Offset().Millis) * time.Millisecond
		if (gotAhead-ahead).Abs() > 3*time.Second || (gotOffset-offset).Abs() > 3*time.Second || h.Offset() != c.log.Offset {
			t.Errorf("host %d is ahead by %v with offset %v, want %v and %v", i, gotAhead, gotOffset, ahead, offset)
		}
	}
}

func TestCorrections(t *testing.T) {
	for name, story := range map[string]func(t *testing.T, c *cluster, all func(time.Duration) []time.Duration){
		"ahead, and corrected while running": func(t *testing.T, c *cluster, all func(time.Duration) []time.Duration) {
			c.boot(all(year)...)
			c.shift(all(0)...)
			c.want(t, year, year)
			c.run(2 * followAfter)
			c.want(t, year, year)
		},
		"ahead, and corrected while down": func(t *testing.T, c *cluster, all func(time.Duration) []time.Duration) {
			c.boot(all(day)...)
			c.boot(all(0)...)
			c.want(t, day, day)
			<-time.After(time.Hour) // A later stop counts.
			c.boot(all(0)...)
			c.want(t, day, day)
		},
		"ahead, and stopped after the correction": func(t *testing.T, c *cluster, all func(time.Duration) []time.Duration) {
			const wrong = 2 * time.Hour
			c.boot(all(wrong)...)
			c.shift(all(0)...)
			for _, stop := range []time.Duration{time.Minute, 90 * time.Minute, wrong, 23 * time.Hour} {
				<-time.After(stop)
				c.boot(all(0)...)
				c.want(t, wrong, wrong)
			}
		},
		"set ahead for good": func(t *testing.T, c *cluster, all func(time.Duration) []time.Duration) {
			c.shift(all(day)...)
			c.run(followAfter - time.Minute)
			c.want(t, 0, 0)
			c.run(time.Minute)
			c.want(t, day, 0)
		},
		"ahead at each boot": func(t *testing.T, c *cluster, all func(time.Duration) []time.Duration) {
			for range 2 {
				c.boot(all(day)...)
				c.shift(all(0)...)
				c.want(t, day, day)
			}
		},
		"behind, and corrected while running": func(t *testing.T, c *cluster, all func(time.Duration) []time.Duration) {
			c.boot(all(-year)...)
			c.want(t, 0, year)
			c.shift(all(0)...)
			c.want(t, 0, 0)
		},
		"behind, and corrected while down": func(t *testing.T, c *cluster, all func(time.Duration) []time.Duration) {
			c.boot(all(-year)...)
			c.boot(all(0)...)
			c.want(t, 0, 0)
		},
		"a group returns that is ahead": func(t *testing.T, c *cluster, _ func(time.Duration) []time.Duration) {
			c.log.Time += day.Milliseconds()
			c.run(2 * time.Second)
			c.want(t, day, day)
		},
	} {
		for _, hosts := range []int{1, 2, 3} {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					all := func(d time.Duration) []time.Duration { return slices.Repeat([]time.Duration{d}, hosts) }
					c := new(cluster)
					c.boot(all(0)...)
					story(t, c, all)
				})
			})
		}
	}
}

func TestOneWrongClockChangesNothing(t *testing.T) {
	for _, wrong := range []time.Duration{year, -year} {
		synctest.Test(t, func(t *testing.T) {
			c := new(cluster)
			c.boot(0, 0, 0)
			c.shift(wrong)
			c.run(2 * followAfter)
			c.want(t, 0, 0)
			c.boot(wrong, 0, 0)
			c.run(2 * followAfter)
			c.want(t, 0, 0)
		})
	}
}

func TestTieFollowsNoJump(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := new(cluster)
		c.boot(0, 0, 0, 0, 0)
		c.shift(2*time.Hour, 2*time.Hour)
		c.run(2 * followAfter)
		c.hosts = c.hosts[:4]
		c.run(2 * followAfter)
		c.want(t, 0, 0)
	})
}

func TestCutOffHostsWaitForAQuorum(t *testing.T) {
	for _, jump := range []struct{ by, ahead, offset time.Duration }{{by: day, ahead: day}, {by: -day, offset: day}} {
		synctest.Test(t, func(t *testing.T) {
			c := new(cluster)
			c.boot(0, 0)
			c.cutOff = true
			c.shift(jump.by, jump.by)
			c.run(2 * followAfter)
			c.want(t, 0, 0)
			c.cutOff = false
			c.run(2 * time.Second)
			c.want(t, jump.ahead, jump.offset)
		})
	}
}

func TestSampleOfVersion8(t *testing.T) {
	encoded, _ := clockCall.Answer.Encode(sample{time: 1, confirmed: true, wall: 5})
	request, _ := clockCall.Request.Encode(logtime.Latest{})
	if string(encoded) != "\x02\x01" || len(request) > 0 {
		t.Errorf("the answer is %x, and the request %x", encoded, request)
	}
}
