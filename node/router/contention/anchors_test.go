package contention

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"shardkv/internal/kv"
)

func keysNamed(names ...string) (keys []kv.Key) {
	for _, name := range names {
		keys = append(keys, kv.Key{Name: name})
	}
	return keys
}

func TestAQueueHasAnAnchorWhileItIsContended(t *testing.T) {
	var a Anchors
	var now int64
	requeue := keysNamed("jobs:delayed", "jobs")
	for i := range 3 * maxAnchored {
		a.NoteScript(requeue, 1, now)
		a.NoteScript(keysNamed("jobs", fmt.Sprint("job:", i)), 1, now)
	}
	if len(a.keys) > maxAnchored {
		t.Errorf("%d keys are kept", len(a.keys))
	}
	if _, ok := a.OfScript(requeue, now); ok {
		t.Error("an anchor without contention")
	}
	a.NoteContention(requeue, now)
	a.NoteScript(keysNamed("stalled", "jobs"), 1, now) // A rare script changes nothing.
	if anchor, _ := a.OfScript(requeue, now); anchor.Name != "jobs" {
		t.Errorf("the script's anchor is %q", anchor.Name)
	}
	a.NoteSpanning(requeue[1], now)
	now += spanningFor
	if _, ok := a.OfCommand(requeue[0], now); ok {
		t.Error("a command joins scripts that no longer succeed")
	}
	a.NoteSpanning(requeue[1], now)
	queued := 0
	for range 100 {
		if anchor, _ := a.OfCommand(requeue[0], now); anchor.Name == "jobs" {
			queued++
		}
	}
	if queued == 0 || queued > maxScore {
		t.Errorf("%d of 100 commands in a row join the scripts", queued)
	}
	now += contendedFor
	if _, ok := a.OfScript(requeue, now); ok {
		t.Error("the anchor outlasts the contention")
	}
}

// If this fails, transfers are spread over several leaders, which then fight for the accounts.
func TestAccountsHaveNoAnchor(t *testing.T) {
	var a Anchors
	var now int64
	random := rand.New(rand.NewPCG(1, 2))
	const transfers = 20000
	anchored := 0
	for range transfers {
		keys := keysNamed(fmt.Sprint("account:", random.IntN(400)), fmt.Sprint("account:", random.IntN(400)))
		a.NoteScript(keys, 1, now)
		a.NoteContention(keys, now)
		if _, ok := a.OfScript(keys, now); ok {
			anchored++
		}
	}
	if anchored > transfers/100 {
		t.Errorf("%d of %d transfers have an anchor", anchored, transfers)
	}
}

func TestClientsThatTakeTurnsContend(t *testing.T) {
	var a Anchors
	var now int64
	keys := keysNamed("wait", "active")
	for client := range int64(10) {
		a.NoteScript(keys, client+1, now)
	}
	if _, ok := a.OfScript(keys, now); ok {
		t.Error("a program that connects for each script contends with itself")
	}
	a.NoteScript(keys, 1, now)
	if _, ok := a.OfScript(keys, now); !ok {
		t.Error("two open connections do not contend")
	}
}

func TestNodesAgreeOnTheKeyThatRecurs(t *testing.T) {
	for _, order := range [][]string{{"new", "y", "z"}, {"z", "y", "new"}, {"z", "new", "y"}} {
		var a Anchors
		var keys []kv.Key
		for i := range 100 {
			keys = keysNamed(order...)
			keys[slices.Index(order, "new")].Name = fmt.Sprint("a", i)
			a.NoteScript(keys, 0, 0)
		}
		a.NoteScript(keysNamed(order[0], "rare"), 0, 0)
		if anchor, ok := a.OfScript(keys, 0); !ok || anchor.Name != "y" {
			t.Errorf("%v: the anchor is %q (%v)", order, anchor.Name, ok)
		}
	}
}

func TestAnOddScriptMovesNoAnchorOfAQuietQueue(t *testing.T) {
	var a Anchors
	work := keysNamed("wait", "active", "delayed")
	for range minScore + 1 {
		a.NoteScript(work, 0, 0)
	}
	a.NoteScript(keysNamed("wait", "delayed"), 0, 0)
	if anchor, ok := a.OfScript(work, 0); !ok || anchor.Name != "active" {
		t.Errorf("the anchor is %q (%v)", anchor.Name, ok)
	}
}
