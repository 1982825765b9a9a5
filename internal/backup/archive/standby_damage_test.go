package archive

import (
	"bytes"
	"context"
	"strings"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/standby"
)

// This file has the last steps of TestStandbySeeds.

// damage changes the files of the points that the standby has yet to apply. It must say so, and go on after the next full point.
func (w *standbyWorld) damage() {
	w.locked(func() { w.faulty = false })
	w.awaitStalls()
	w.await("STUCK", "a whole point", func() bool { return w.standby.states().Whole() })
	w.hold(w.standby)
	var reached standby.Point
	w.await("STUCK", "a point to damage", func() (damaged bool) {
		reached = w.standby.states().Newest()
		w.mem.mu.Lock()
		defer w.mem.mu.Unlock()
		for name, data := range w.mem.files {
			if number, ok := pointNumber(dataDir, strings.TrimPrefix(name, dataDir)); ok && number > reached.Number && !strings.Contains(name, copyMark) {
				w.mem.files[name] = bytes.Repeat([]byte("x"), len(data))
				damaged = true
			}
		}
		return damaged
	})
	w.hold(nil)
	beyond := func() bool { return w.standby.states().Oldest().Number > reached.Number }
	start := time.Now()
	w.await("SILENT", "word of the damage", func() bool {
		if time.Since(start) > 40*time.Second {
			w.fail("SILENT", "the standby neither goes on nor says why")
		}
		said := strings.Contains(w.standby.problem, "was changed")
		if said {
			w.reached["damage"]++
		}
		return said || beyond()
	})
	w.await("STUCK", "a point behind the damage", beyond)
	w.check()
}

// check has CheckStandby judge the standby, and again once a key is added, changed or removed there.
func (w *standbyWorld) check() {
	w.hold(w.standby)
	check := func(ctx context.Context, o Options) error {
		_, err := CheckStandby(ctx, o)
		return err
	}
	err := w.process("check", w.standby, check)
	if err != nil { // The follower was killed within a point, or the chain has the damage.
		if !isDamage(err) && !isTransient(err) {
			w.locked(func() { w.fail("CHECK", "%v", err) })
		}
		return
	}
	rec := stringRecord(0, []string{"added", "counter1", "counter2"}[w.seed%3], 1)
	if w.seed%3 == 2 {
		rec = backup.Record{Key: rec.Key, Deleted: true}
	}
	w.locked(func() {
		c := w.standby
		cmd, _ := rec.ApplyCommand(c.states().Term())
		c.send(c.batch(c.config.Map().Of(rec.Key), cmd))
		w.reached["differences"]++
	})
	if err := w.process("check", w.standby, check); err == nil || !strings.Contains(err.Error(), string(rec.Key)) {
		w.locked(func() { w.fail("CHECK", "%s differs: %v", rec.Key, err) })
	}
}
