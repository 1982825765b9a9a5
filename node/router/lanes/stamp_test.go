package lanes

import (
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
)

func TestOnlyLoggedRepliesTellTheLogTime(t *testing.T) {
	var c logClock
	c.observe([]machine.BatchReply{
		{Code: machine.Moving, Clock: 5},
		{Code: machine.OK, Clock: 5, Replies: []kv.Reply{kv.ErrorReply("OOM disk space is short")}},
	})
	if got := c.stamp(); got != noStamp {
		t.Errorf("stamp %d after refusals that passed no log", got)
	}
	c.observe([]machine.BatchReply{{Code: machine.Expired, Clock: 7}})
	if got := c.stamp(); got != 7 {
		t.Errorf("stamp %d, want 7", got)
	}
}
