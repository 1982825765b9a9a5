package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"shardkv/internal/version"
)

const (
	standbysDir      = "standbys/"
	registrationPoll = time.Minute
	acceptancePoll   = 3 * time.Second // until the primary has accepted the registration, since it may remove it first
)

// registration is the file by which a standby tells the primary that it exists, and that both are at
// cluster version 9. Its name has the cluster's id and the content's checksum, so it is never overwritten.
type registration struct {
	Cluster   string `json:"cluster"`
	FileUsers string `json:"file_users,omitempty"` // as in backup.Site
}

// bothFinalized says whether the destination may get files that release 0.8.0 does not know.
func (s *site) bothFinalized(h head) bool {
	return min(s.Version, h.version) >= version.Terms
}

func (r registration) file() (name string, data []byte) {
	data, _ = json.Marshal(r) // it has only strings
	return fmt.Sprintf("%s-%.16s.json", r.Cluster, checksum(data)), data
}

// registrar keeps a standby's registration at the destination.
type registrar struct {
	name  string    // of the file that it saw last
	term  int64     // the destination's at that time
	since int64     // the number of the newest point when it first found the file stored, or 0
	next  time.Time // of its next look, for which a bucket charges
}

func (r *registrar) register(ctx context.Context, s *site, h head) error {
	if !s.bothFinalized(h) || h.Cluster == s.id() || s.checkFits(h) != nil {
		return nil
	}
	name, data := registration{Cluster: s.id(), FileUsers: s.FileUsers}.file()
	same := name == r.name && h.Term == r.term
	if same && time.Now().Before(r.next) {
		return nil
	}
	own, _, err := s.listRegistrations(ctx)
	stored := slices.Contains(own, name)
	if err == nil && !stored {
		err = s.Storage.put(ctx, standbysDir+name, data)
	}
	if err != nil {
		return err
	}
	if !same || !stored {
		*r = registrar{name: name, term: h.Term}
	}
	if stored {
		r.since = cmp.Or(r.since, h.newest.Number)
	}
	r.next = time.Now().Add(acceptancePoll)
	if stored && h.newest.Number > r.since+1 { // The primary accepts or removes it before each point, but one may have been under way.
		r.next = time.Now().Add(registrationPoll)
	}
	return s.removeRegistrations(ctx, slices.DeleteFunc(own, func(old string) bool { return old == name }))
}

// listRegistrations returns the names in standbysDir of this cluster, and those of others.
func (s *site) listRegistrations(ctx context.Context) (own, others []string, err error) {
	names, err := s.Storage.list(ctx, standbysDir)
	for _, name := range names {
		switch {
		case !strings.HasSuffix(name, ".json"): // It is being written.
		case strings.HasPrefix(name, s.id()+"-"):
			own = append(own, name)
		default:
			others = append(others, name)
		}
	}
	return own, others, err
}

func (s *site) removeRegistrations(ctx context.Context, names []string) error {
	for _, name := range names {
		if err := removeFile(ctx, s.Storage, standbysDir+name); err != nil {
			return err
		}
	}
	return nil
}

// acceptRegistration records in a primary's shards that a standby has registered here. It begins the destination's
// first term, by which Follow confirms the cluster.
//
// A registration that this follower has not seen arrive may be of a standby that was forgotten, or that has gone to
// another destination. Unless some shards have it already, it is removed, and a standby that still follows writes it again.
func (w *Writer) acceptRegistration(ctx context.Context, s *site) error {
	if s.Version < version.Terms {
		return nil
	}
	w.dest.noteVersion(s.Version)
	w.fileUsers = s.FileUsers
	_ = s.relayFileUsers(ctx) // or before the next point
	w.hasStandby = s.Shards.Registered() && w.dest.hasTerms()
	if s.Shards.RegisteredAt(w.dest.id()) {
		w.awaitsStandby = false
		return nil
	}
	_, others, err := s.listRegistrations(ctx)
	if err != nil {
		return err
	}
	if len(others) == 0 {
		w.awaitsStandby = true
		return nil
	}
	if err := w.dest.claim(ctx, s.id()); err != nil {
		return err
	}
	firstEver := !w.dest.hasTerms() && !s.Shards.AnyRegistered()
	if !w.awaitsStandby && !firstEver && !s.Shards.RegisteredOnlyAt(w.dest.id()) {
		err := s.removeRegistrations(ctx, others)
		w.awaitsStandby = err == nil
		return err
	}
	w.awaitsStandby = true // for the next attempt, if this one fails
	if !w.dest.hasTerms() {
		if err := w.dest.beginTerm(ctx, s.id(), w.newest); err != nil {
			return err
		}
	}
	if err := s.change(ctx, s.Shards.Register(w.dest.id()), nil); err != nil {
		return err
	}
	w.awaitsStandby = false
	w.hasStandby = true
	s.note("a standby has registered, so after this cluster was down as a whole, it opens only once `backup follow` runs")
	return nil
}
