package archive

import (
	"errors"
	"testing"
)

func TestProblemLastsUntilAStepGetsFurther(t *testing.T) {
	var r standbyReport
	want := func(problem, progress string) {
		t.Helper()
		if got := r.news(); got.Problem != problem || got.Progress != progress {
			t.Errorf("the problem is %q and the progress %q, want %q and %q", got.Problem, got.Progress, problem, progress)
		}
	}
	read := func(file int64) { r.advance(Progress{Phase: "verifying", Done: file, Total: 4, Bytes: file << 22}) }
	r.endStep(errors.New("no point"))
	want("no point", "")
	read(1)
	want("", "verifying 25% (4 MiB)")
	r.endStep(errors.New("damage"))
	read(1)
	want("damage", "verifying 25% (4 MiB)")
	read(2)
	want("", "verifying 50% (8 MiB)")
	r.endStep(nil)
	want("", "")
}
