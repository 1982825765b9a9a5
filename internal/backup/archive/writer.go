package archive

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/backup/delta"
)

// slowDestination is how long a Writer waits for its destination before it says so.
const slowDestination = 3 * time.Second

// Writer adds restore points to a destination, one at a time.
type Writer struct {
	o    Options
	dest *destination

	every   time.Duration // between points; 0 if there is no schedule
	longest time.Duration // that a point of this Writer has taken

	demoted *site // set if the next point is the cluster's final one
	// hasStandby says that one has registered, so both sites are at cluster version 9.
	hasStandby    bool
	awaitsStandby bool   // it has seen the destination without a registration
	fileUsers     string // as in backup.Site

	newest  Point        // zero at an empty destination
	parent  *pinnedPoint // the newest point, if this Writer saved or resumed it
	pending *pinnedPoint // a point whose commit has failed
	copy    *fullCopy    // nil unless one is under way
	chain   inventory    // the files that parent needs
	resumed *chainCheck  // nil once this Writer has begun a chain
	clean   bool         // no failed attempt has left files
	clock   time.Time    // the cluster's time at the latest cut or failed commit
}

// pinnedPoint is a point whose cut the cluster keeps, to find what changes after it.
type pinnedPoint struct {
	manifest manifest
	cut      *delta.Cut
	stored   time.Time // when its data files were, by this host's clock
}

func (p *pinnedPoint) release() {
	if p != nil {
		p.cut.Close()
	}
}

// OpenWriter locks a destination. It refuses one with a plain backup or another Writer.
func OpenWriter(ctx context.Context, o Options) (*Writer, error) {
	// A holder that runs is recognized sooner.
	done := sayAfter(2*leaseRenewal, o.note, fmt.Sprintf("waiting for %s; the lease of a `backup follow` that was killed or has stalled lasts %v", o.Storage.path(""), leaseExpiry))
	dest, newest, err := openDestination(ctx, o.Storage, false)
	done()
	if err != nil {
		return nil, err
	}
	w := &Writer{o: o, dest: dest, newest: newest}
	if err := w.resume(ctx); err != nil && ctx.Err() == nil {
		w.warnOfNewChain(err)
	}
	return w, nil
}

// Close releases the destination. The cluster keeps the pins for a while, so that the next Writer can go on.
func (w *Writer) Close() {
	w.stopCopy()
	w.resumed.stop()
	for _, p := range []*pinnedPoint{w.pending, w.parent} {
		if p != nil {
			p.cut.Detach()
		}
	}
	w.dest.lock.release()
}

// Cut returns the cut of the point that Save returned last. It is pinned until Save succeeds again.
func (w *Writer) Cut() *delta.Cut { return w.parent.cut }

// Save adds a point, which begins a chain if full is set or there is no parent.
// If the last call failed with all data stored, Save completes that point instead.
func (w *Writer) Save(ctx context.Context, full bool) (Point, error) {
	if w.pending == nil {
		start := time.Now()
		p, err := w.prepare(ctx, full)
		if err != nil {
			return Point{}, err
		}
		if err := w.markFinal(ctx, &p.manifest); err != nil {
			p.release()
			w.clean = false
			return Point{}, err
		}
		w.longest = max(w.longest, time.Since(start))
		w.pending = p
	}
	done := w.warnIfSlow()
	err := w.dest.commit(ctx, &w.pending.manifest)
	done()
	if err != nil {
		// No cut is taken until this succeeds, which on a full disk needs old chains to expire.
		w.clock = time.UnixMilli(w.pending.cut.Time).Add(time.Since(w.pending.stored))
		return Point{}, err
	}
	if w.copy == nil || w.copy.of != w.parent {
		w.parent.release()
	}
	w.parent, w.pending = w.pending, nil
	w.newest = w.parent.manifest.point()
	w.addToChain(&w.parent.manifest)
	if w.copy != nil {
		w.copy.later.add(&w.parent.manifest)
	}
	w.o.announce(ctx, w.parent.manifest, w.nextWithin())
	return w.newest, nil
}

// markFinal has the shards of a demoted cluster record a point before it is listed. That fails if one has opened meanwhile.
func (w *Writer) markFinal(ctx context.Context, m *manifest) error {
	if w.demoted == nil {
		return nil
	}
	m.Final = true
	m.Version = max(m.Version, withCopies)
	m.Settings = cmp.Or(m.Settings, w.chain.settings) // so that a promotion need not read the chain
	return w.demoted.change(ctx, w.demoted.Shards.Demote(m.standbyPoint()), nil)
}

func (w *Writer) addToChain(m *manifest) {
	if m.point().Full {
		w.resumed.stop()
		w.resumed = nil
	}
	w.chain.add(m)
}

// nextWithin allows for a point that fails, and for one that holds all keys, during which no other is saved.
func (w *Writer) nextWithin() time.Duration {
	if w.every == 0 {
		return 0
	}
	return 2*w.every + 2*w.longest + 30*time.Second
}

// prepare takes a cut and stores its data files.
func (w *Writer) prepare(ctx context.Context, full bool) (*pinnedPoint, error) {
	// A cut pauses the cluster's writers, so none is taken while the destination is down.
	done := w.warnIfSlow()
	err := w.dest.check(ctx)
	done()
	if err != nil {
		return nil, err
	}
	var parent *delta.Cut
	if !full && w.parentIsStored(ctx) {
		parent = w.parent.cut
	}
	cut, err := delta.Pin(ctx, w.o.postPatiently, w.o.SkipCaches)
	if err != nil {
		return nil, err
	}
	if w.hasStandby {
		cut.IncludeOnce()
		cut.Settings.FileUsers = w.fileUsers
	}
	m, err := w.store(ctx, cut, parent)
	if err != nil {
		cut.Close()
		return nil, err
	}
	return &pinnedPoint{m, cut, time.Now()}, nil
}

// parentIsStored notices a destination that has lost files, or was rolled back to a copy.
func (w *Writer) parentIsStored(ctx context.Context) bool {
	if w.parent == nil {
		return false
	}
	if err := w.resumed.failure(); err != nil {
		w.warnOfNewChain(err)
		return false
	}
	_, err := readPoint(ctx, w.o.Storage, w.newest.name())
	if err == nil {
		err = w.chain.check(ctx, w.o.Storage)
	}
	if isDamage(err) {
		w.warnOfNewChain(err)
		return false
	}
	return true
}

// store writes the data files of a cut, and returns their manifest.
func (w *Writer) store(ctx context.Context, cut, parent *delta.Cut) (manifest, error) {
	m := w.nextManifest(cut.Cut)
	err := w.dest.claim(ctx, m.Cluster)
	if !isConflict(err) {
		w.cleanUp(ctx) // the claim may have failed because a killed follower filled the disk
	}
	if err != nil {
		return m, err
	}
	w.clock = time.UnixMilli(cut.Time)
	err = w.o.save(ctx, cut.Cut, &m, func(ctx context.Context, src backup.Source, fn pageFunc) error {
		return cut.EachPage(ctx, parent, src, refuseHalfRestored(fn))
	})
	if err != nil {
		w.clean = false
		w.cleanUp(ctx) // on a full disk, pruning needs the room
		return m, err
	}
	m.Keys = cut.Keys()
	m.Resume = encodeState(cut.State())
	if m.Settings != nil && m.Settings.Unconfirmed && w.chain.settings != nil {
		m.Settings = new(*w.chain.settings) // These are more likely to be whole.
		m.Settings.Unconfirmed = true
	}
	full := parent == nil || cut.Whole()
	if parent != nil {
		w.noteWholeGroups(cut)
	}
	if !full && reflect.DeepEqual(m.Settings, w.chain.settings) {
		m.Settings = nil
	}
	firstOfWriter := w.longest == 0
	if full || m.Settings != nil || firstOfWriter {
		w.o.warnOfSettings(&m)
	}
	if full {
		return m, nil
	}
	m.extend(&w.parent.manifest, w.chain.base)
	m.Replaced = cut.Replaced()
	if m.Replaced.NamesHighDatabases() {
		m.Version = max(m.Version, withFamilies)
	}
	return m, nil
}

// nextManifest returns the manifest of a full point after the newest, without files.
func (w *Writer) nextManifest(cut backup.Cut) manifest {
	m := newManifest(cut)
	m.Cluster = cut.Cluster
	m.Number = w.newest.number + 1
	m.Base = m.Number
	if m.Number > 1 {
		m.Previous = w.newest.name()
	}
	// Times rise, so that a time selects one point. But a point that a wrong clock has put into
	// the future must not drag all later ones along. Only its exact time selects it.
	now := time.UnixMilli(max(cut.Time+cut.ClockStep, time.Now().UnixMilli()))
	inFuture := w.newest.Time.Sub(now) > maxClockSkew
	if !m.Time.After(w.newest.Time) && !inFuture {
		m.Time = w.newest.Time.Add(time.Millisecond)
	}
	return m
}

// cleanUp removes the files of failed attempts. Those that it cannot remove are pruned with their chain.
func (w *Writer) cleanUp(ctx context.Context) {
	if w.clean {
		return
	}
	newest := w.newest
	if w.pending != nil {
		newest = w.pending.manifest.point()
	}
	var copying int64
	if w.copy != nil {
		copying = w.copy.of.manifest.Number
	}
	w.clean = w.dest.removeUnfinished(ctx, newest, copying) == nil
}

// warnIfSlow reports an outage early, since a bucket retries for a long time before it fails.
func (w *Writer) warnIfSlow() (done func()) {
	return sayIfSlow(w.o.Warn, fmt.Sprintf("%s is slow or down, and the next restore point waits for it", w.o.Storage.path("")))
}

// sayIfSlow says a line unless done is called soon. Nothing is said after done returns.
func sayIfSlow(say func(string), line string) (done func()) {
	return sayAfter(slowDestination, say, line)
}

func sayAfter(wait time.Duration, say func(string), line string) (done func()) {
	said := make(chan struct{})
	timer := time.AfterFunc(wait, func() {
		say(line)
		close(said)
	})
	return func() {
		if !timer.Stop() {
			<-said
		}
	}
}
