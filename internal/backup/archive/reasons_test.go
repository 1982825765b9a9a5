package archive

import (
	"strings"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/base/wake"
)

func TestFollowerSaysWhyItStartsOver(t *testing.T) {
	for want, change := range map[string]func(*rig){
		"full point: the last full point is older than half of --keep": func(r *rig) { wake.Sleep(r.t.Context(), time.Hour) },
		"full point: the last full point is a day old":                 func(r *rig) { wake.Sleep(r.t.Context(), 25*time.Hour) },
		"full point: in group 1, group 2, the pin is lost":             func(r *rig) { r.cluster.lostPins = 2 },
		"some groups whole: in group 1, the pin is lost":               func(r *rig) { r.cluster.lostPins = 1 },
		"twice as large": func(r *rig) {
			r.cluster.extra = []backup.Record{stringRecord(0, "a", 3e6), stringRecord(0, "b", 3e6)}
			_, err := r.follow(longKeep, 1)
			must(r.t, err)
		},
		"cannot be resumed": func(r *rig) {
			w := r.open()
			defer w.Close()
			p, err := w.prepare(r.t.Context(), false)
			must(r.t, err)
			p.manifest.Resume = nil // as before release 0.7.0
			w.pending = p
			r.save(w, false)
		},
	} {
		simulate(t, nil, func(r *rig) {
			r.cluster.settings = new(backup.Settings)
			_, err := r.follow(longKeep, 2)
			if err != nil || r.notes != "" {
				r.t.Fatalf("the first chain: %v\n%s", err, r.notes)
			}
			change(r)
			r.notes = ""
			saved, err := r.follow(longKeep, 1)
			must(r.t, err)
			if !strings.Contains(r.notes, want) || strings.Count(r.notes, "\n") != 1 || saved[0].Full != strings.Contains(r.notes, "full point:") {
				r.t.Errorf("want %q, got %+v and:\n%s", want, saved[0], r.notes)
			}
		})
	}
}
