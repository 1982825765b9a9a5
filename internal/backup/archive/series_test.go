package archive

import (
	"strings"
	"testing"
	"time"

	"shardkv/internal/base/wake"
)

func TestBucketsThatForbidOverwrites(t *testing.T) {
	for _, keepsAll := range []bool{false, true} {
		simulate(t, nil, func(r *rig) {
			r.Note = r.Warn
			r.mem.refuses = func(name string, data []byte) bool { return r.mem.files[name] != nil && (data != nil || keepsAll) }
			for range 2 {
				_, err := r.follow(shortKeep, 30)
				must(r.t, err)
			}
			if points, _ := r.wantRestorable(); len(points) >= 30 || points[len(points)-1].number != 60 {
				r.t.Errorf("%d points are listed, the last being %+v", len(points), points[len(points)-1])
			}
			if !keepsAll && (len(r.mem.files) > 100 || !strings.Contains(r.warnings, "pruned the points from")) {
				r.t.Errorf("%d files are left\n%s", len(r.mem.files), r.warnings)
			}
			w := r.open()
			defer w.Close()
			_, err := OpenWriter(r.t.Context(), r.Options)
			r.wantError(err, "another `backup follow`")
		})
	}
}

func TestNoObjectIsWrittenOften(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		writes := map[string]int{}
		r.mem.changed = func(name string) { writes[name]++ }
		_, err := r.follow(Schedule{Every: time.Minute, Keep: 168 * time.Hour}, 60)
		must(r.t, err)
		for name, n := range writes {
			if n > 2 { // a put and a removal
				r.t.Errorf("%s was changed %d times", name, n)
			}
		}
	})
}

// Release 0.4 rewrites follower.lock and manifest.json.
func TestFollowersOfRelease04(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		ctx := r.t.Context()
		renewing := time.AfterFunc(leaseRenewal, func() { must(r.t, r.mem.put(ctx, lockName, []byte("old 2"))) })
		defer renewing.Stop()
		must(r.t, r.mem.put(ctx, lockName, []byte("old 1")))
		_, err := OpenWriter(ctx, r.Options)
		r.wantError(err, "another `backup follow`")

		w := r.open()
		defer w.Close()
		r.save(w, true, false)
		wake.Sleep(ctx, time.Second)
		intruder := catalog{manifestHeader: manifestHeader{Version: withPoints}, Cluster: "first", Follower: "old", Oldest: 1}
		must(r.t, (&catalogWriter{storage: r.mem}).writeCopy(ctx, intruder))
		_, err = w.Save(ctx, false)
		r.wantError(err, "another `backup follow`")
	})
}
