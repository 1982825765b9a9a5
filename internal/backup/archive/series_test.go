package archive

import (
	"strings"
	"testing"
	"time"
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
