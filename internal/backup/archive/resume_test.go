package archive

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/tooling/testsize"
)

var longKeep = Schedule{Every: time.Second, Keep: time.Hour}

// A restore reads its chain twice. The key here is written anew for each point, which is the worst case.
func TestChainEndsBySize(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		r.cluster.extra = []backup.Record{stringRecord(0, "queue", 4e6)}
		for range testsize.Pick(4, 15) { // The size outlasts a restart.
			saved, err := r.follow(longKeep, 2)
			must(r.t, err)
			m := &merged{Options: r.Options, seen: newSeenKeys(seenInMemory)}
			must(r.t, m.open(r.t.Context(), saved[1]))
			m.close()
			if 2*m.Bytes > 40e6 || saved[0].Full && saved[1].Full {
				r.t.Fatalf("a restore reads %d bytes after %v", 2*m.Bytes, saved)
			}
		}
	})
}

func TestDamagedChainIsNotResumed(t *testing.T) {
	for _, dir := range []string{dataDir, pointsDir} {
		simulate(t, nil, func(r *rig) {
			_, err := r.follow(longKeep, 3)
			must(r.t, err)
			for name := range r.mem.files {
				if strings.HasPrefix(name, dir+"0000000002") {
					r.mem.files[name] = []byte("damaged")
				}
			}
			saved, err := r.follow(longKeep, 2)
			if err != nil || !saved[0].Full || saved[1].Full || !strings.Contains(r.warnings, "a new chain begins") {
				r.t.Errorf("damage in %s: %v, %v\n%s", dir, saved, err, r.warnings)
			}
		})
	}
}

func TestSettingsAreSavedWhenTheyChange(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		for i, events := range []string{"Ex", "Ex", "", ""} {
			r.cluster.settings = &backup.Settings{Events: events}
			saved, err := r.follow(longKeep, 1)
			must(r.t, err)
			chain, err := readChain(r.t.Context(), r.Storage, saved[0])
			must(r.t, err)
			if got := (&merged{chain: chain}).settings(); got.Events != events || (chain[0].Settings != nil) != (i%2 == 0) || r.cluster.pinned != 1 {
				r.t.Errorf("point %d has %+v and stores %+v, with %d cuts pinned", i, got, chain[0].Settings, r.cluster.pinned)
			}
		}
	})
}

func TestSettingsAreRefusedBeforeAnyWrite(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		r.cluster.settings = &backup.Settings{Events: "Ex"}
		_, err := r.follow(longKeep, 1)
		must(r.t, err)
		refused := errors.New("the user has limits")
		o := r.Options
		o.Post = func(_ context.Context, path string, in, _ any) error {
			if req, ok := in.(backup.SettingsRequest); !ok || req.Settings.Events != "" {
				r.t.Errorf("%s was called with %+v", path, in)
			}
			return refused
		}
		_, err = Restore(r.t.Context(), o, Source{At: At{given: true, latest: true}, Settings: true})
		if !errors.Is(err, refused) {
			r.t.Errorf("got %v", err)
		}
	})
}
