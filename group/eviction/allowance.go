package eviction

import (
	"context"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/cache"
)

const (
	// grantLife is how long a leader evicts before it asks for new claims.
	grantLife = 100 * time.Millisecond
	// overdueAfter is the delay of Ticks, in ms, from which a group may hold many expired keys.
	overdueAfter = 100
)

// usage returns the state of a cache, with the granted allowance in the place of the group's share.
func (e *Evictor) usage(db uint8) cache.Usage {
	u := e.view().Cache(db)
	if d := e.led(db); d != nil && u.Allowance > 0 {
		u.Allowance = d.grant.Load().Allowance
	}
	return u
}

// claim returns what the group holds of a cache, as other leaders are to count it.
func (e *Evictor) claim(d *database, u cache.Usage) cache.Claim {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := cache.Claim{Bytes: u.Bytes}
	for _, key := range d.oversized { // No other key is to go in its place.
		c.Bytes = max(0, c.Bytes-key.size)
	}
	p := e.published.Load()
	expiredSinceSample := d.sampled < p.Expiry && p.Expiry < p.View.Clock()-overdueAfter
	if !expiredSinceSample {
		c.Ages = d.ages
	}
	return c
}

// allot returns the grant that follows from the claims that the node knows now.
func (e *Evictor) allot(d *database, db uint8) cache.Grant {
	view := e.view()
	u := view.Cache(db)
	setting, isCache := view.CacheSettings().Find(db)
	peers := e.connected()
	if !isCache || peers == nil {
		return cache.Grant{Share: u.Allowance, Allowance: max(u.Allowance, u.Bytes)}
	}
	own, others := e.claim(d, u), peers.Claims(db, view.CacheReport())
	if own.Bytes < u.Bytes { // An oversized key goes before the keys of all groups.
		own = cache.Claim{Bytes: u.Bytes}
	}
	return cache.Allot(setting.Size, u.Allowance, own, others)
}

// needsGrant says whether the present grant is no basis for the next step.
func (e *Evictor) needsGrant(d *database, db uint8) bool {
	u, grant, age := e.view().Cache(db), d.grant.Load(), time.Since(d.granted)
	switch {
	case age >= recheck/2, grant.Share != u.Allowance:
		return true
	case u.Bytes > grant.Allowance && grant.Crowded > 0:
		return age >= retryPause
	case u.Bytes > grant.Allowance:
		return !grant.Evicts || age >= grantLife
	}
	// Other groups may have grown, and count on this one to make room.
	next := e.allot(d, db)
	farAbove := next.Allowance < u.Bytes-u.Bytes/32
	return next.Full && age >= grantLife || farAbove && age >= retryPause
}

// idlePause returns when needsGrant may change its answer for a group that evicts nothing now.
func (e *Evictor) idlePause(d *database, db uint8) time.Duration {
	switch next := e.allot(d, db); {
	case next.Evicts, e.usage(db).Over():
		return retryPause
	case next.Full:
		return grantLife
	}
	return wake.Together(recheck)
}

// renewGrant asks the other leaders for their claims, and tells them this one's.
func (e *Evictor) renewGrant(ctx context.Context, d *database, db uint8) {
	if d.grant.Load().Share != e.view().Cache(db).Allowance {
		d.setAges(cache.Ages{}, 0) // The group may have other shards now.
	}
	if peers := e.connected(); peers != nil {
		peers.Exchange(ctx, e.usage(db).Over() || e.allot(d, db).Full)
	}
	next := d.throttle.Apply(*d.grant.Load(), e.allot(d, db), e.view().Cache(db).Bytes, wake.Monotonic())
	d.grant.Store(&next)
	d.granted = time.Now()
	d.room.Wake()
}

func (d *database) setAges(ages cache.Ages, sampled int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ages = ages
	d.sampled = sampled
}
