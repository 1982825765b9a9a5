package lua

import (
	"testing"
	"time"
)

func TestLongRunsTakeASlot(t *testing.T) {
	m := meter{ctx: t.Context(), limit: time.Hour, deadline: time.Now().Add(time.Hour)}
	m.Step(longRun / 2)
	short := len(largeRuns)
	m.Step(longRun / 2)
	m.Step(longRun)
	long := len(largeRuns)
	if m.stop(); short != 0 || long != 1 || len(largeRuns) != 0 {
		t.Errorf("%d slots taken while short, %d while long, %d afterwards", short, long, len(largeRuns))
	}
}
