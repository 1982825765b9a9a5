package archive

import (
	"context"
	"errors"
	"fmt"

	"shardkv/internal/backup"
	"shardkv/internal/standby"
	"shardkv/internal/version"
)

var errDeposed = errors.New(standby.TextDeposed)

// site is a cluster with the states that its shards had last.
type site struct {
	Options
	backup.Site
}

func (o Options) readSite(ctx context.Context) (*site, error) {
	s := &site{Options: o}
	err := o.retry(ctx, pageTimeout, backup.PathRole, backup.RoleRequest{}, &s.Site)
	return s, err
}

// readAnswering returns a site with only the shards whose groups answer. It serves only to close or confirm them.
func (o Options) readAnswering(ctx context.Context) (*site, error) {
	s := &site{Options: o}
	return s, o.Post(ctx, backup.PathRole, backup.RoleRequest{Partial: true}, &s.Site)
}

// silentError means that no group answers, so another host may do better.
type silentError struct{ error }

func (e silentError) Unwrap() error { return e.error }

// readSiteToFollow is readSite that also confirms a primary that was down. A group that is down
// must not keep the others waiting, or those of a deposed cluster open.
func (o Options) readSiteToFollow(ctx context.Context) (*site, error) {
	s, err := o.readSite(ctx)
	known := s
	if err != nil {
		var silence error
		if known, silence = o.readAnswering(ctx); silence != nil {
			return s, silentError{err}
		}
	}
	if known.Shards.Unconfirmed() || err != nil && known.Shards.AnyOpen() {
		_ = known.checkTerm(ctx) // The caller tries again.
	}
	return s, err
}

// withSite calls step with the present states, and again after a transient error.
func (o Options) withSite(ctx context.Context, step func(*site) error) error {
	return repeat(ctx, loadTimeout, func() error {
		s, err := o.readSite(ctx)
		if err != nil {
			return err
		}
		return step(s)
	})
}

func (s *site) id() string { return s.Site.Cluster }

// change replaces the states if no shard's has changed since they were read. After an error they must be read again.
func (s *site) change(ctx context.Context, next standby.Shards, empty backup.Replaced) error {
	req := backup.RoleRequest{Cluster: s.id(), Next: next, Empty: empty, Only: s.Only}
	for _, state := range s.Shards {
		req.Terms = append(req.Terms, state.Term)
	}
	if req.ConfirmsNodes() {
		req.Ticket = s.Ticket
	}
	if err := s.Post(ctx, backup.PathRole, req, new(backup.Site)); err != nil {
		return err
	}
	s.Shards = next
	return nil
}

// open is change for shards that open if isOwner, which reads the destination, returns nil. That read
// follows the ticket, so a forced promotion that it has missed outlasts the ticket.
func (s *site) open(ctx context.Context, next standby.Shards, isOwner func(context.Context) error) error {
	var renewed backup.Site
	if err := s.Post(ctx, backup.PathRole, backup.RoleRequest{Renew: s.Version >= version.Terms}, &renewed); err != nil {
		return err
	}
	s.Ticket = renewed.Ticket
	if err := isOwner(ctx); err != nil {
		return err
	}
	return s.change(ctx, next, nil)
}

// head is the end of a destination's history.
type head struct {
	standby.Owner
	newest  manifest
	version version.Cluster // of the owner; 0 below 9
}

func (m *manifest) standbyPoint() standby.Point {
	return standby.Point{Number: m.Number, ID: m.ID, Time: m.Time.UnixMilli(), Cluster: m.Cluster}
}

// readHead lists no points unless the catalog is damaged, since a standby calls it each second.
// If the newest manifest is damaged, it has only what its name tells.
func readHead(ctx context.Context, s Storage) (head, error) {
	c, err := readCatalog(ctx, s)
	newest, named := parsePoint(c.Newest)
	if err != nil || !named {
		return listHead(ctx, s)
	}
	return headAt(ctx, s, c, newest)
}

// listHead also finds a point whose writer has died before it could name it in the catalog.
func listHead(ctx context.Context, s Storage) (head, error) {
	found, err := readForFollower(ctx, s)
	if err != nil {
		return head{}, err
	}
	if len(found.points) == 0 {
		return head{}, noPointError(s)
	}
	return headAt(ctx, s, found.catalog, found.points[len(found.points)-1])
}

func headAt(ctx context.Context, s Storage, c catalog, newest Point) (head, error) {
	if err := c.readTerms(ctx, s); err != nil {
		return head{}, err
	}
	m, err := readPoint(ctx, s, newest.name())
	if isDamage(err) {
		err = nil
		m.Summary = Summary{ID: newest.ID, Time: newest.Time, Keys: newest.Keys, StoredBytes: newest.StoredBytes}
		m.lineage = lineage{Number: newest.number, Base: newest.base}
	}
	final := m.Final && m.Cluster == c.Cluster && m.Term == c.Term
	owner := standby.Owner{Cluster: c.Cluster, Term: c.Term, Since: c.terms.since, Final: final, Former: c.Former, Destination: c.terms.destination}
	return head{owner, m, c.ClusterVersion}, err
}

// settle makes a standby of a demoted cluster, if the destination has its final point.
func (s *site) settle(ctx context.Context) error {
	final := s.Shards.Final()
	if s.Shards.Role() != standby.Demoted || final.Number == 0 {
		return nil
	}
	points, err := listPoints(ctx, s.Storage)
	if err != nil {
		return err
	}
	for _, p := range points {
		if p.cutKey() != (cutKey{final.Number, final.ID}) {
			continue
		}
		m, err := readPoint(ctx, s.Storage, p.name())
		if isDamage(err) { // The cluster saves another, or is deposed.
			return nil
		}
		if err != nil {
			return err
		}
		if m.SkippedCaches && m.Settings != nil && len(m.Settings.Caches) > 0 {
			s.note("all data is copied again, since with --skip-caches no point would ever delete the keys of its caches")
			return s.change(ctx, s.Shards.Discard(), nil)
		}
		return s.change(ctx, s.Shards.Settle(), nil)
	}
	return nil
}

// endsAt says whether the cluster has stayed closed since it recorded a final point.
func (s *site) endsAt(final *manifest) bool {
	return s.Shards.Role() == standby.Demoted && s.Shards.Final() == final.standbyPoint()
}

// closeRest closes the shards that are open although the cluster is not: their group was down, or a recovery has lost them.
func (s *site) closeRest(ctx context.Context) error {
	role := s.Shards.Role()
	closed := role == standby.Deposed || role == standby.Standby
	if !closed || !s.Shards.AnyOpen() && !s.Shards.Unconfirmed() {
		return nil
	}
	return s.change(ctx, s.Shards.Become(role), nil)
}

// checkTerm compares a primary with the destination's owner. It opens the shards that wait for that,
// closes a cluster that is deposed, and returns a conflictError for any other that is not the owner.
func (s *site) checkTerm(ctx context.Context) error {
	h, err := readHead(ctx, s.Storage)
	switch {
	case err != nil:
		return nil // Saving reports a destination that cannot be read.
	case h.Confirms(s.id(), s.Shards) && s.Shards.Unconfirmed() && s.saves():
		return s.confirm(ctx)
	case h.Cluster == s.id():
		return nil
	case h.Succeeds(s.id()):
		return s.closeIfDeposed(ctx, h)
	}
	return otherClusterError(s.Storage, h.Cluster, s.id())
}

// checkHighestTerm fails unless that names this cluster. It makes one request, so that a slow destination does not use up a ticket.
func (s *site) checkHighestTerm(ctx context.Context) error {
	t, err := readTerms(ctx, s.Storage)
	if err == nil && t.owner != s.id() {
		return errors.New("the destination's owner has just changed: see `shardkv status` at both sites")
	}
	return err
}

func (s *site) confirm(ctx context.Context) error {
	err := s.open(ctx, s.Shards.Confirm(), s.checkHighestTerm)
	if err == nil {
		s.note("no standby was promoted while this cluster was down, so it opens")
	}
	return err
}

func (s *site) closeIfDeposed(ctx context.Context, h head) error {
	points, err := listPoints(ctx, s.Storage)
	if err != nil {
		return err
	}
	own := s.Shards.Oldest()
	var opened int64
	for _, p := range points {
		if p.cutKey() == (cutKey{own.Number, own.ID}) {
			opened = p.number
		}
		if p.Time.UnixMilli() == h.Former[s.id()] { // A promotion without a term names the point only by its time.
			h.Since = max(h.Since, p.number)
		}
	}
	if !h.Deposes(s.id(), opened) {
		return otherClusterError(s.Storage, h.Cluster, s.id())
	}
	// The other cluster may have gone on from a final point that was listed only after settle had looked.
	if err := s.settle(ctx); err != nil || s.Shards.Role() == standby.Standby {
		return err
	}
	s.Warn(fmt.Sprintf("the cluster %s was promoted and owns %s now, so this cluster closes", h.Cluster, s.Storage.path("")))
	return s.change(ctx, s.Shards.Become(standby.Deposed), nil)
}
