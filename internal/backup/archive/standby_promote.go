package archive

import (
	"context"
	"fmt"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/backup/delta"
	"shardkv/internal/base/wake"
	"shardkv/internal/standby"
)

// Promotion is the outcome of one.
type Promotion struct {
	Point       time.Time `json:"point,omitzero"` // the last whole one; zero if there is none
	AlreadyOpen bool      `json:"already_open"`
	WritesLost  bool      `json:"writes_lost"`  // those that the old primary took after Point
	HalfApplied bool      `json:"half_applied"` // some keys are of later points, or missing
}

// PromoteAsIs opens a cluster with what it has. It needs no Storage.
func PromoteAsIs(ctx context.Context, o Options) (p Promotion, err error) {
	err = o.withSite(ctx, func(s *site) error {
		if !s.Shards.AnyClosed() {
			p.AlreadyOpen = p == Promotion{}
			return nil
		}
		if s.Shards.Role() == standby.Deposed {
			return errDeposed
		}
		if !s.Shards.HasWrites() {
			p = Promotion{Point: pointTime(s.Shards.Oldest()), WritesLost: true, HalfApplied: !s.Shards.Whole() && s.Shards.Newest().Number > 0}
		}
		return s.change(ctx, s.Shards.Open(), nil)
	})
	return p, err
}

// Promote applies the remaining points at a standby, gives it the destination and opens it.
// Without force it refuses if another cluster may still be open.
func Promote(ctx context.Context, o Options, force bool) (Promotion, error) {
	p := promoter{force: force}
	defer func() {
		if p.dest != nil {
			p.dest.lock.release()
		}
	}()
	attempt := func(s *site) error {
		p.site = s
		return p.promote(ctx)
	}
	err := o.withSite(ctx, attempt)
	if isTransient(err) && p.dest != nil { // The first attempt alone may outlast the patience of withSite.
		err = o.withSite(ctx, attempt)
	}
	if isFull(err) {
		err = fmt.Errorf("%w: make a little room there, or open without the destination by `shardkv standby promote --as-is`", err)
	}
	return p.Promotion, err
}

// promoter outlasts the attempts of a promotion.
type promoter struct {
	*site
	Promotion
	force      bool
	dest       *destination // nil until it is locked
	owned      time.Time    // since when the destination names this cluster, or zero
	newest     Point
	hasStandby bool          // the old primary becomes one, and both sites are at cluster version 9
	last       standby.Point // the newest with the old primary's writes; zero until noteLoss
}

func (p *promoter) promote(ctx context.Context) error {
	h, err := listHead(ctx, p.Storage)
	if err != nil {
		return fmt.Errorf("%w; if the destination is lost, `shardkv standby promote --as-is` opens without it", err)
	}
	if !p.Shards.AnyClosed() {
		p.AlreadyOpen = p.dest == nil
		return p.checkOwner(h)
	}
	if p.dest == nil {
		// The first look keeps a refusal from disturbing the primary's follower.
		if err := p.check(ctx, h); err != nil {
			return err
		}
		if !p.force && !p.Shards.HasWrites() {
			if err := p.checkRoomToCatchUp(ctx, h); err != nil {
				return err
			}
		}
		p.dest, p.newest, err = openDestination(ctx, p.Storage, p.force)
		if isConflict(err) && h.Final { // A follower that has waited for the lock finds nothing to save.
			return Transient{Err: err}
		}
		if isConflict(err) {
			return fmt.Errorf("%w; if it is the old primary's, try again in a moment, or add --force", err)
		}
		if err != nil {
			return err
		}
	}
	h, err = headAt(ctx, p.Storage, p.dest.catalog, p.newest)
	if err != nil {
		return err
	}
	if err := p.check(ctx, h); err != nil {
		return err
	}
	if !p.Shards.HasWrites() || p.Shards.Role() == standby.Promoting {
		if err := p.noteLoss(ctx, h); err != nil {
			return err
		}
	}
	if !p.Shards.HasWrites() {
		if err := p.takeOver(ctx, h); err != nil {
			return err
		}
	}
	if own := p.Shards.Oldest(); own.Number < p.last.Number { // Damage has ended the applying.
		p.Promotion.Point = pointTime(own)
		p.WritesLost = true
	}
	// A follower whose lock was taken must not list a final point later.
	if err := p.takeDestination(ctx, h); err != nil {
		return err
	}
	// A confirmation of the old primary may be on its way, with a ticket from before the new term.
	if p.WritesLost && p.dest.hasTerms() && !wake.Sleep(ctx, backup.TicketLife*time.Millisecond-time.Since(p.owned)) {
		return ctx.Err()
	}
	open := p.Shards.Open()
	if p.hasStandby {
		open = open.Register(p.dest.id())
	}
	if err := p.dest.check(ctx); err != nil {
		return err
	}
	if !p.dest.hasTerms() { // No standby has registered, so no ticket is needed.
		return p.change(ctx, open, nil)
	}
	return p.open(ctx, open, p.checkHighestTerm)
}

func (p *promoter) checkOwner(h head) error {
	if h.Succeeds(p.id()) && p.Shards.AnyClosed() {
		return errDeposed
	}
	if h.Cluster != p.id() {
		return fmt.Errorf("this cluster is no standby, and %s belongs to the cluster %s: check --addr, or run `shardkv standby demote` first", p.Storage.path(""), h.Cluster)
	}
	if !h.Confirms(p.id(), p.Shards) {
		return fmt.Errorf("%s is not the standby's destination: name that one, or if the standby was not promoted, run `shardkv standby open` (after `demote`, `promote --as-is`)", p.Storage.path(""))
	}
	return nil
}

// check says whether the cluster may take the destination.
func (p *promoter) check(ctx context.Context, h head) error {
	if err := p.settle(ctx); err != nil {
		return err
	}
	switch {
	case p.Shards.Role() == standby.Deposed:
		return errDeposed
	case p.Shards.HasWrites(): // A demotion is given up, or an opening is finished.
		return p.checkOwner(h)
	case p.checkDiscard(h) != nil && !p.force:
		return p.checkDiscard(h)
	case h.NeedsForce(p.id()) && !p.force:
		return fmt.Errorf("the primary has saved no final point: run `shardkv standby demote` there, or if it is lost, add --force, which loses its writes after %s", exactTime(h.newest.Time))
	}
	return p.checkFits(h)
}

// noteLoss finds the old primary's last point, and whether it may have later writes. It skips the
// handovers of promotions that were interrupted.
func (p *promoter) noteLoss(ctx context.Context, h head) error {
	if p.last.Number > 0 {
		return nil
	}
	discarded := p.checkDiscard(h) != nil
	last := h.newest
	for !discarded && last.Cluster == p.id() && last.mayBeHandover() {
		previous, err := readPoint(ctx, p.Storage, last.Previous)
		if isDamage(err) {
			break
		}
		if err != nil {
			return err
		}
		last = previous
	}
	p.last = last.standbyPoint()
	p.Promotion.Point = pointTime(p.last)
	p.WritesLost = !last.Final || h.NeedsForce(p.id())
	p.hasStandby = !p.WritesLost && last.Cluster != p.id() && p.bothFinalized(h)
	return nil
}

func (m *manifest) mayBeHandover() bool {
	return !m.Final && !m.point().Full && len(m.Files) == 0 && len(m.Replaced) == 0
}

// takeDestination names the cluster as the owner, unless this promotion has done that.
func (p *promoter) takeDestination(ctx context.Context, h head) error {
	if !p.owned.IsZero() {
		return nil
	}
	if !p.bothFinalized(h) {
		p.dest.noteVersion(0) // Its follower tells the version of this cluster.
	}
	withTerm := len(p.dest.catalog.terms.names) > 0 || p.bothFinalized(h) && h.Cluster != p.id()
	if err := p.dest.takeOver(ctx, p.id(), p.newest, withTerm); err != nil {
		return err
	}
	p.owned = time.Now()
	own, _, _ := p.listRegistrations(ctx)
	_ = p.removeRegistrations(ctx, own) // or its follower does
	return nil
}

// takeOver makes the destination this cluster's, and the cluster equal to its newest point.
func (p *promoter) takeOver(ctx context.Context, h head) error {
	// The route refuses a login that cannot set users, before anything has changed.
	if err := p.Post(ctx, backup.PathSettings, backup.SettingsRequest{}, new(backup.SettingsAnswer)); err != nil {
		return err
	}
	if err := p.change(ctx, p.Shards.Become(standby.Promoting), nil); err != nil {
		return err
	}
	if err := p.takeDestination(ctx, h); err != nil {
		return err
	}
	current, err := false, error(nil)
	for !current && err == nil {
		current, err = p.catchUp(ctx, h)
	}
	switch {
	case isDamage(err) && p.force && p.Shards.Whole():
		p.Warn(fmt.Sprintf("%v; the later points are left out", err))
	case isDamage(err):
		return fmt.Errorf("%w; --force opens at the last whole point if none is half applied, and --as-is in any case", err)
	case err != nil:
		return err
	}
	if err := p.setSettings(ctx); err != nil || !current {
		return err // Without a handover, the next point is full.
	}
	err = p.dest.lock.withReserve(func() error { return p.handOver(ctx, &h.newest) })
	// Without a term, only the handover would end this cluster's own final point.
	if isFull(err) && (p.dest.hasTerms() || h.newest.Cluster != p.id()) {
		p.Warn(fmt.Sprintf("%v; make room there, since the next point is full", err))
		return nil
	}
	return err
}

// setSettings gives the cluster the users, caches and notifications of its point.
func (p *promoter) setSettings(ctx context.Context) error {
	m := &merged{Options: p.Options}
	points, err := listPoints(ctx, p.Storage)
	own := p.Shards.Oldest()
	for _, point := range points {
		if point.cutKey() != (cutKey{own.Number, own.ID}) {
			continue
		}
		m.chain = make([]manifest, 1)
		m.chain[0], err = readPoint(ctx, p.Storage, point.name())
		if err == nil && m.settings() == nil {
			m.chain, err = readChain(ctx, p.Storage, point)
		}
	}
	if err != nil && !(isDamage(err) && p.force) {
		return err
	}
	saved := m.settings()
	if saved == nil {
		p.Warn("the point's settings are damaged or were not saved: repeat ACL SETUSER, CONFIG SET, `shardkv cache set` and `shardkv feed create`")
		return nil
	}
	m.warnOfSavedSettings(saved)
	_, err = m.sendSettings(ctx, backup.SettingsRequest{Settings: *saved, Exact: true})
	return err
}

// handOver saves a cut of this cluster as an increment without files, so that the next point can be compared with it.
func (p *promoter) handOver(ctx context.Context, last *manifest) error {
	cut, err := delta.Pin(ctx, p.Post, last.SkippedCaches)
	if err != nil {
		return err
	}
	defer cut.Detach()
	m := (&Writer{o: p.Options, newest: p.newest}).nextManifest(cut.Cut)
	m.extend(last, max(last.Base, chainStart(p.dest.bases, last.Number)))
	m.Version = withCopies
	m.Keys = last.Keys
	if state, err := decodeState(last.Resume); err == nil && last.Resume != nil {
		m.Resume = encodeState(delta.State{Cut: cut.Pins(), Tally: state.Tally})
	}
	if err := p.dest.commit(ctx, &m); err != nil {
		return err
	}
	p.newest = m.point()
	return nil
}
