package archive

import (
	"fmt"
	"sync"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/base/wake"
)

// standbyReport is what a standby's follower tells its cluster, for `status`.
type standbyReport struct {
	changed wake.Signal

	mu       sync.Mutex
	problem  string
	progress string
	shown    time.Time // when progress last caused a heartbeat
	files    int       // that the present step has read
	failedAt int       // the files that the last step had read
}

// news returns a heartbeat.
func (r *standbyReport) news() backup.Cut {
	r.mu.Lock()
	defer r.mu.Unlock()
	return backup.Cut{NextWithin: heartbeatLife, Problem: r.problem, Progress: r.progress}
}

// advance follows each file. The last step's problem is over once this one has got further.
func (r *standbyReport) advance(at Progress) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.files++
	if r.files > r.failedAt && r.problem != "" {
		r.problem = ""
		r.changed.Wake()
	}
	if at.Total > 1 { // Most increments have one file.
		r.progress = fmt.Sprintf("%s %d%% (%d MiB)", at.Phase, 100*at.Done/at.Total, at.Bytes>>20)
	}
	if r.progress != "" && time.Since(r.shown) >= rolePoll {
		r.shown = time.Now()
		r.changed.Wake()
	}
}

// endStep takes the error of a step, or nil.
func (r *standbyReport) endStep(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	problem := ""
	if err != nil {
		problem = err.Error()
	}
	if problem != r.problem || r.progress != "" {
		r.changed.Wake()
	}
	r.problem = problem
	r.progress = ""
	r.failedAt = r.files
	r.files = 0
}
