package precheck

import (
	"testing"

	"shardkv/internal/txn"
)

// If this fails, a query joins a view with a transaction that committed after it.
func TestCommittedSoFar(t *testing.T) {
	var c Committed
	early, late := txn.ID{Seq: 1}, txn.ID{Seq: 2}
	c.Add(early)
	known := c.SoFar()
	c.Add(late)
	c.Add(early)
	if c.Remove(early); !known(early) || known(late) || !c.SoFar()(late) {
		t.Errorf("early is %v, late is %v", known(early), known(late))
	}
	if c.Remove(early); known(early) {
		t.Error("a finished Apply is still known")
	}
}
