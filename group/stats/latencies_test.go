package stats

import (
	"testing"
	"testing/synctest"
	"time"

	"shardkv/migrate/pace"
)

// Latencies are counted per command, in the class of its duration: a pull that must not
// disturb clients goes by them.
func TestLatencies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the quick ones must take no time
		var c Latencies
		c.Since(time.Now().Add(-3*time.Millisecond), 5)
		c.Since(time.Now(), 2)
		l := new(Latencies).Read()
		if l.Count() != 0 {
			t.Errorf("a new replica has counted %d commands", l.Count())
		}
		l = c.Read()
		if l.Count() != 7 || l[0] != 2 || l.Quantile(0.9) < 2900*time.Microsecond {
			t.Errorf("counted %d, %d of them quick, 90 %% within %v", l.Count(), l[0], l.Quantile(0.9))
		}
		if l[pace.Bucket(0)] != 2 {
			t.Error("quick commands are in another class")
		}
	})
}
