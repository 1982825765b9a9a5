package forward

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/kv"
)

func keysNamed(names ...string) (keys []kv.Key) {
	for _, name := range names {
		keys = append(keys, kv.Key{Name: name})
	}
	return keys
}

func TestAQueueHasAnAnchorWhileItIsContended(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a Anchors
		requeue := keysNamed("jobs:delayed", "jobs")
		for i := range 3 * maxAnchored {
			a.NoteScript(requeue, 1)
			a.NoteScript(keysNamed("jobs", fmt.Sprint("job:", i)), 1)
		}
		if len(a.keys) > maxAnchored {
			t.Errorf("%d keys are kept", len(a.keys))
		}
		if _, ok := a.OfScript(requeue); ok || a.Active() {
			t.Error("an anchor without contention")
		}
		a.NoteContention(requeue)
		a.NoteScript(keysNamed("stalled", "jobs"), 1) // A rare script changes nothing.
		if anchor, _ := a.OfScript(requeue); anchor.Name != "jobs" || !a.Active() {
			t.Errorf("the script's anchor is %q", anchor.Name)
		}
		a.NoteSpanning(requeue[1])
		<-time.After(spanningFor)
		if _, ok := a.OfCommand(requeue[0]); ok {
			t.Error("a command joins scripts that no longer succeed")
		}
		a.NoteSpanning(requeue[1])
		queued := 0
		for range 100 {
			if anchor, _ := a.OfCommand(requeue[0]); anchor.Name == "jobs" {
				queued++
			}
		}
		if queued == 0 || queued > maxScore {
			t.Errorf("%d of 100 commands in a row join the scripts", queued)
		}
		<-time.After(contendedFor * time.Second)
		if _, ok := a.OfScript(requeue); ok || a.Active() {
			t.Error("the anchor outlasts the contention")
		}
	})
}

// If this fails, transfers are spread over several leaders, which then fight for the accounts.
func TestAccountsHaveNoAnchor(t *testing.T) {
	var a Anchors
	random := rand.New(rand.NewPCG(1, 2))
	const transfers = 20000
	anchored := 0
	for range transfers {
		keys := keysNamed(fmt.Sprint("account:", random.IntN(400)), fmt.Sprint("account:", random.IntN(400)))
		a.NoteScript(keys, 1)
		a.NoteContention(keys)
		if _, ok := a.OfScript(keys); ok {
			anchored++
		}
	}
	if anchored > transfers/100 {
		t.Errorf("%d of %d transfers have an anchor", anchored, transfers)
	}
}

func TestClientsThatTakeTurnsContend(t *testing.T) {
	var a Anchors
	keys := keysNamed("wait", "active")
	for client := range int64(10) {
		a.NoteScript(keys, client+1)
	}
	if _, ok := a.OfScript(keys); ok {
		t.Error("a program that connects for each script contends with itself")
	}
	a.NoteScript(keys, 1)
	if _, ok := a.OfScript(keys); !ok {
		t.Error("two open connections do not contend")
	}
}
