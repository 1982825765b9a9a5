package leader

import (
	"context"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/logtime"
)

// maxSkew is how far a leader's wall clock may be from the lower median of its
// voters' clocks, in milliseconds; beyond, it hands over.
const maxSkew = logtime.MaxSkew

// exchangeError is by how many ms the delay of an answer can make a voter's clock seem off.
const exchangeError = int64(exchangeTimeout / 2 / time.Millisecond)

// Clock gives the leader its stamps, in milliseconds of log time.
//
// A stamp is the voters' median clock at the last good exchange of this term, plus
// monotonic time since. So a jump of the wall clock between two exchanges moves
// no stamp, and a leader that has not compared its clock yet stamps nothing:
// the group's clock stands. It executes nothing for clients either: a life
// counted from a clock that has stood for hours would be over at the first
// exchange.
type Clock struct {
	Wall func() int64 // milliseconds
	Host HostClock    // optional
	good wake.Signal  // an exchange was good

	mu     sync.Mutex
	term   uint64 // of the anchor
	anchor int64  // median clock at the exchange; 0 = none in this term
	at     time.Time
	skew   int64 // own clock less the lower median, at the last exchange
}

// Stamp returns the stamp for an entry of the term; 0 while the clock stands.
func (c *Clock) Stamp(term uint64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.anchor == 0 || c.term != term {
		return 0
	}
	return c.anchor + time.Since(c.at).Milliseconds()
}

// Skew returns how far this clock was from the lower median of the voters, in
// milliseconds, at the last exchange that this replica took part in as leader.
func (c *Clock) Skew() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.skew
}

// Exchanged takes the clocks of the other voters as they are now, and says
// whether this one is near enough to lead. It tells nothing unless a majority
// of the voters, this one included, took part.
func (c *Clock) Exchanged(term uint64, others []int64, voters int) (near bool) {
	if len(others)+1 <= voters/2 {
		return true
	}
	own := c.Wall()
	all := slices.Sorted(slices.Values(append(slices.Clone(others), own)))
	median := c.median(own, all)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.skew = own - all[(len(all)-1)/2] // lower: of two, the one behind leads no log into the future
	if c.skew > maxSkew || c.skew < -maxSkew {
		return false
	}
	c.term, c.anchor, c.at = term, median, time.Now()
	c.good.Wake()
	return true
}

// median returns the time of the sorted clocks. If each leader stamped its own, log time would
// jump when the lead moves to a fast host, and locks would end early.
//
// Between two middle clocks, it goes by what this host knows of the whole cluster.
func (c *Clock) median(own int64, all []int64) int64 {
	guess := own
	if c.Host != nil {
		guess += c.Host.Lag()
	}
	median := min(max(guess, all[(len(all)-1)/2]), all[len(all)/2])
	if max(median-own, own-median) <= exchangeError {
		return own
	}
	return median
}

// Earliest returns the latest time that is certainly past on this host.
func (c *Clock) Earliest(ctx context.Context) int64 {
	if c.Host == nil {
		return c.Wall()
	}
	c.Host.Settle(ctx)
	return c.Host.Earliest()
}

// Offset returns how far the stamps are ahead of the hosts' clocks.
func (c *Clock) Offset() logtime.Offset {
	if c.Host == nil {
		return logtime.Offset{}
	}
	return c.Host.Offset()
}

// Compared says whether there was a good exchange in the term.
func (c *Clock) Compared(term uint64) bool { return c.Stamp(term) != 0 }

// Good returns a channel that is closed at the next good exchange.
func (c *Clock) Good() <-chan struct{} { return c.good.Next() }

// HostClock describes a host whose Clock.Wall ignores short jumps.
// It is an alias, so that group.Config exposes no internal type.
type HostClock = interface {
	// Sync gives a node that has just started the time of those that run.
	Sync(ctx context.Context)
	// Settle updates the Offset if the host's clock has just been set back.
	Settle(ctx context.Context)
	// Offset returns how far Clock.Wall is ahead of the hosts' clocks.
	Offset() logtime.Offset
	// Earliest returns a time that is past by both Clock.Wall and the hosts' clocks.
	Earliest() int64
	// Lag returns how far the host's clock is behind the cluster's median, in ms.
	Lag() int64
	// JumpSkew returns how far a jump has put the host's own clock from the median of some nodes, in ms.
	JumpSkew(nodes []string) int64
}
