package backup

import (
	"fmt"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/standby"
	"shardkv/internal/txn"
)

const onceWindow = 600_000

// incrOnce sends the INCR of an id, and returns the text of its reply.
func (r *replica) incrOnce(id string) string {
	cmd := r.parse(0, "INCR n")
	cmd.Once = &kv.Once{Key: []byte(id), Window: onceWindow}
	reply := r.reply(machine.Batch{Commands: []kv.Command{cmd}}).Replies[0]
	if reply.Kind == kv.Error {
		return string(reply.Data)
	}
	return fmt.Sprint(reply.Int)
}

func TestPointsCarryRecordsOfOnce(t *testing.T) {
	primary, other := newLatest(t), newLatest(t)
	other.become(standby.Standby, nil)
	var older *Pin
	savePoint := func(once bool, wantRecords int) {
		t.Helper()
		p := primary.pin()
		p.Source.Once = once
		keys, _ := changes(t, p, older, 1, false)
		older = &p
		other.applyKeys(keys)
		delete(keys, kv.Key{Name: "n"})
		delete(keys, kv.Key{Name: "unchanged"})
		if len(keys) != wantRecords {
			t.Fatalf("the point has %v, want %d records", keys, wantRecords)
		}
	}
	primary.incrOnce("before the registration")
	savePoint(false, 0)
	primary.incrOnce("at the registration")
	savePoint(true, 2)
	primary.incrOnce("later")
	savePoint(true, 1)

	other.become(standby.Primary, nil)
	for i, id := range []string{"before the registration", "at the registration", "later", "new"} {
		if got := other.incrOnce(id); got != fmt.Sprint(i+1) {
			t.Errorf("%s: %s", id, got)
		}
	}

	primary.now += onceWindow
	primary.items()
	savePoint(true, 0) // They expire at both sites.
}

func TestNewCopyReplacesRecordsOfOnce(t *testing.T) {
	const lost = 5000 // more than one entry deletes
	r := newLatest(t)
	for i := range lost {
		r.incrOnce(fmt.Sprint(i))
	}
	r.become(standby.Standby, Replaced{0: AllDatabases})
	r.become(standby.Primary, nil)
	for i := range lost {
		if got := r.incrOnce(fmt.Sprint(lost - 1 - i)); got != fmt.Sprint(i+1) {
			t.Fatalf("action %d gets %s", i, got)
		}
	}
}

func TestShardWithLostWritesRepeatsNoReply(t *testing.T) {
	r := newLatest(t)
	r.incrOnce("id")
	load := txn.Query{Kind: txn.Load, Ops: []txn.Op{{Key: kv.Key{DB: kv.FunctionDB, Name: "id"}}}}
	for _, role := range []standby.Role{standby.Unconfirmed, standby.Deposed, standby.Standby} {
		r.become(role, nil)
		text, verdict := kv.TextStandby, txn.Closed
		if role == standby.Unconfirmed {
			text, verdict = kv.TextUnconfirmed, txn.Unconfirmed
		}
		if got := r.incrOnce("id"); got != text {
			t.Errorf("role %d: the shard answers %s", role, got)
		}
		if got := r.m.Publish().Query(&r.rows, &load, 0); got.Verdict != verdict {
			t.Errorf("role %d: a Load gets %+v", role, got)
		}
	}
	r.become(standby.Primary, nil)
	if got := r.incrOnce("id"); got != "1" {
		t.Errorf("opened as it is, the shard answers %s", got)
	}
}

func TestBriefRecordKeepsOnlyWhatItsCommandFrees(t *testing.T) {
	large := strings.Repeat("v", 60_000)
	for lines, kept := range map[string]bool{
		"GETEX s PERSIST": false, "HGETEX h FIELDS 1 f": false, "XREADGROUP GROUP g c STREAMS x >": false, "GET s;DEL small": false,
		"GETDEL s": true, "LPOP l": true, "HGETDEL h FIELDS 1 f": true, "ZPOPMIN z": true, "SPOP set": true, "GETEX small": true,
		"GET s;DEL s": true, "LPOP l;DEL small": true,
	} {
		r := newLatest(t)
		member := large[:20_000]
		r.do(0, "SET s "+large, "SET small v", "RPUSH l "+large+" "+large, "HSET h f "+large, "ZADD z 1 "+member, "SADD set "+member,
			"XADD x * f "+large, "XGROUP CREATE x g 0")
		var batch machine.Batch
		for line := range strings.SplitSeq(lines, ";") {
			batch.Commands = append(batch.Commands, r.parse(0, line))
		}
		once := &kv.Once{Key: []byte("id"), Window: onceWindow, Brief: true}
		if len(batch.Commands) > 1 {
			batch.Wide = true
			once.Commands = len(batch.Commands)
		}
		batch.Commands[0].Once = once
		if got := r.reply(batch); got.Code != machine.OK || got.Replies[0].Kind == kv.Error {
			t.Fatalf("%s: %+v", lines, got)
		}
		stored, found := kv.Env{Now: r.now}.Replay(r.m.Publish().Keyspace(&r.rows, 0), once)
		if dropped := strings.HasPrefix(string(stored.Data), "ONCELONG"); !found || dropped == kept {
			t.Errorf("%s: the record has %.50q", lines, stored.Data)
		}
	}
}

func TestStandbyWithExpiredHashesIsIdle(t *testing.T) {
	r := newLatest(t)
	for i := range 2000 {
		r.do(0, fmt.Sprintf("HSET key%d f v", i), fmt.Sprintf("PEXPIRE key%d 1000", i), fmt.Sprintf("HSETEX field%d PX 1000 FIELDS 1 f v", i))
	}
	r.become(standby.Standby, nil)
	// run returns how many Ticks a leader proposes in so many seconds.
	run := func(seconds int) (ticks int) {
		for range seconds {
			r.now += 1000
			for at, due := r.m.NextExpiry(); due && at <= r.now; at, due = r.m.NextExpiry() {
				r.m.Step(&r.rows, machine.EncodeTick(r.now))
				ticks++
			}
		}
		return ticks
	}
	stored := func() (keys int) {
		r.m.Publish().KeysFrom(&r.rows, 0, nil, func(uint8, []byte, kv.Value) bool {
			keys++
			return true
		})
		return keys
	}
	run(2)
	if ticks := run(50 * 60); ticks > 1 || stored() != 4000 { // One forgets the lane.
		t.Errorf("%d Ticks, and %d keys are kept", ticks, stored())
	}
	r.become(standby.Primary, nil)
	if run(1); stored() != 0 {
		t.Errorf("%d expired keys outlast the promotion", stored())
	}
}

func TestClosedShardAnswersAFence(t *testing.T) {
	r := newLatest(t)
	r.become(standby.Standby, nil)
	recall := txn.Step{Kind: txn.Recall, ID: txn.ID{Seq: 1}, Stamp: r.now}
	recall.ID.Lane.Origin = 7
	if _, err := r.reply(machine.StepBatch(&recall, false)).StepOutcome(false); err != txn.ErrConflict {
		t.Errorf("the fence gets %v, so its node would repeat it for ever", err)
	}
}
