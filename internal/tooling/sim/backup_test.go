package sim

import (
	"slices"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/backup"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/testsize"
	"shardkv/migrate"
)

// backupRun is one attempt of a coordinator. It leaves out the groups whose barrier
// fails, so that partial cuts are judged too.
type backupRun struct {
	w       *world
	id      uint64
	began   int
	open    int // requests without an answer
	parts   []*backupPart
	floors  []int // of the list keys when the last raise was answered
	covered testsize.Reached

	delays       *backup.Delays
	attempt      *backup.Attempt
	rounds       int  // of raises
	useAbandoned bool // a planted bug
}

type backupPart struct {
	backup.Report
	leader    *replica
	view      *machine.View
	rows      *Rows
	confirmed bool
}

// backupTick is the coordinator's time for one step of the world, in microseconds.
const backupTick = 1000

// TestBackups takes cuts amid all faults and moves. Every pin precedes the last answer
// to a raise, so a cut is consistent if it has all that was acknowledged by then.
func TestBackups(t *testing.T) {
	want := []string{"whole cuts", "partial cuts", "cuts lost to a move", "frozen copies", "abandoned attempts", "cuts with a slow group first"}
	explore(t, testsize.SimSeeds(t, 30, 400), want, func(seed uint64) testsize.Reached {
		if t.Failed() {
			return nil
		}
		covered, verdict := takeCuts(seed, false)
		if verdict != "" {
			t.Errorf("seed %d: %s", seed, verdict)
		}
		return covered
	})
}

// If this fails, TestBackups would not notice a coordinator that uses the pins of an abandoned attempt.
func TestAbandonedAttemptIsNoCut(t *testing.T) {
	for seed := range uint64(400) {
		if _, verdict := takeCuts(seed, true); strings.Contains(verdict, "CUT") {
			return
		}
	}
	t.Error("no seed catches the planted bug")
}

func takeCuts(seed uint64, useAbandoned bool) (covered testsize.Reached, verdict string) {
	covered = testsize.Reached{}
	w := newWorld(seed, sound)
	delays := new(backup.Delays)
	var runs []*backupRun
	run := &backupRun{}
	for i := 0; i < steps && w.verdict == ""; i++ {
		w.step()
		if (run.open == 0 || w.order > run.began+150) && w.chance(5) { // a slow one overlaps with the next
			run = &backupRun{w: w, id: run.id + 1, began: w.order, delays: delays, useAbandoned: useAbandoned, covered: covered}
			run.begin()
			runs = append(runs, run)
		}
		runs = slices.DeleteFunc(runs, func(b *backupRun) bool { return b.open == 0 })
		for _, b := range runs {
			b.next()
		}
		if r := w.anyGroup().lead(); r != nil && r.m.Publish().Barrier() != 0 && w.chance(8) {
			r.changeBarrier(r.m.Publish().Barrier(), false, nil) // its lease is over
		}
	}
	return covered, w.verdict
}

func (r *replica) changeBarrier(id uint64, raise bool, done func(machine.Result, bool)) {
	r.entry(func(stamp int64) []byte { return machine.EncodeBarrier(stamp, id, raise) }, 0, done)
}

func (b *backupRun) begin() {
	var groups []shard.GID
	for _, g := range b.w.groups[1:] {
		if r := g.lead(); r != nil && r.m.Publish().Version() > 1 {
			b.parts = append(b.parts, &backupPart{Report: backup.Report{GID: g.gid}, leader: r})
			groups = append(groups, g.gid)
		}
	}
	b.attempt = b.delays.Begin(groups)
	b.next()
}

func (b *backupRun) now() int64 { return int64(b.w.order) * backupTick }

// next sends what the attempt asks for.
func (b *backupRun) next() {
	raise, lift := b.attempt.Next(b.now())
	b.open += len(raise) + len(lift)
	if len(raise) > 0 {
		b.rounds++
	}
	for _, p := range b.parts {
		if slices.Contains(raise, p.GID) {
			b.ask(p, true, b.raised)
		}
		if slices.Contains(lift, p.GID) {
			b.ask(p, false, b.lifted)
		}
	}
}

func (b *backupRun) raised(p *backupPart, done bool) {
	if done {
		p.view, p.rows = p.leader.m.Publish(), p.leader.rows.Clone()
		p.Pinned = backup.StateOf(p.view)
	}
	b.attempt.Answer(p.GID, b.now())
	if b.attempt.Answered() {
		for _, k := range b.w.keys {
			b.floors = append(b.floors, k.floor)
		}
	}
	b.next()
}

func (b *backupRun) lifted(p *backupPart, done bool) {
	if done {
		p.Lifted, p.confirmed = backup.StateOf(p.leader.m.Publish()), p.view != nil
	}
}

// ask changes the barrier of a group, and says whether that has succeeded in time.
func (b *backupRun) ask(p *backupPart, raise bool, answered func(p *backupPart, done bool)) {
	r := p.leader
	open := true
	answer := func(res machine.Result, ok bool) {
		if !open {
			return
		}
		open = false
		answered(p, ok && res.Outcome == migrate.Done)
		b.open--
		if b.open == 0 {
			b.judge()
		}
	}
	lost := func() { answer(machine.Result{}, false) }
	b.w.send(r.host.id, func() {
		if r.host.down || r.leads == 0 || b.w.groups[p.GID] != r.g {
			lost()
		} else {
			r.changeBarrier(b.id, raise, answer)
		}
	}, lost)
}

func (b *backupRun) judge() {
	b.delays.Learn(b.attempt)
	if b.attempt.Abandoned() && !b.useAbandoned {
		b.covered["abandoned attempts"]++
		return
	}
	if b.rounds > 1 {
		b.covered["cuts with a slow group first"]++
	}
	var parts []*backupPart
	var reports []backup.Report
	for _, p := range b.parts {
		if p.confirmed {
			parts, reports = append(parts, p), append(reports, p.Report)
		}
	}
	cut, err := backup.Choose(shards, reports)
	switch {
	case err != nil:
		b.covered["cuts lost to a move"]++
	case len(cut.Missing) > 0:
		b.covered["partial cuts"]++
	default:
		b.covered["whole cuts"]++
	}
	for i, src := range cut.Sources {
		saved := b.restore(parts[i], src)
		for _, s := range src.Shards {
			if parts[i].Lifted.Copies[s].Status == migrate.BePulling {
				b.covered["frozen copies"]++
			}
			for n := int(s); n < len(b.floors); n += shards { // see newListKey
				k := b.w.keys[n]
				v, _ := saved.Get(0, []byte(k.name))
				if len(v.Data)/tokenLen < b.floors[n] || !strings.HasPrefix(string(v.Data), k.seen[:min(len(k.seen), len(v.Data))]) {
					b.w.fail("CUT", "%s is saved as %q; %d tokens were acknowledged, and %q was read", k.name, v.Data, b.floors[n], k.seen)
				}
			}
		}
	}
}

func (b *backupRun) restore(p *backupPart, src backup.Source) kv.View {
	saved := kv.NewOverlay(nil)
	load := func(rec backup.Record) error {
		cmd, err := rec.Command()
		_, writes := kv.Exec(saved, cmd, 0)
		saved.Apply(writes)
		return err
	}
	for at := (backup.Cursor{}); !at.Done(src); {
		page := backup.Export(p.view, p.rows, src, at, 100)
		at = page.Cursor
		if err := backup.EachRecord(page.Records, load); err != nil {
			b.w.fail("CUT", "%v", err)
		}
	}
	return saved
}
