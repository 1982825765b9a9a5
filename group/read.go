package group

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wave"
	"shardkv/migrate"
)

// MaxReadBytes is how large the replies to one call of Read or ReadReached grow,
// in bytes, and one reply more: 256 reads of large values would take as many MB.
const MaxReadBytes = 512 << 10

// readSlice is how long one call goes on with further reads. Its sender asks again for those
// that a client still waits for, so abandoned reads stop, and others get a turn.
const readSlice = 100 * time.Millisecond

// crowdedShare divides the room of the reads behind a large one in the same call.
const crowdedShare = 8

// Read is a command that does not write, for a shard.
type Read struct {
	Shard   shard.ID
	Command kv.Command
}

// ReadReply answers a Read; Reply is set if Code is machine.OK, else Ask. A read that
// needs more than its command's Room is refused as machine.Throttled.
type ReadReply struct {
	Code  machine.Code
	Reply kv.Reply
	Ask   shard.GID // see machine.View.Ask
}

// Read answers linearizable reads at one point of the log, in order, and those
// beyond MaxReadBytes or readSlice not at all: the replies are those to the first reads.
// Leader only: consensus.ErrNotLeader elsewhere. Any error means: ask again.
func (g *Group) Read(ctx context.Context, reads []Read) ([]ReadReply, error) {
	return g.ReadFor(ctx, consensus.Witness{}, reads)
}

// ReadFor is Read for another node. w is what its replica of the group, if it has
// one, said of its term when it sent the reads: with up to three voters the leader
// then asks nobody.
func (g *Group) ReadFor(ctx context.Context, w consensus.Witness, reads []Read) ([]ReadReply, error) {
	replies, _, err := g.ReadWave(ctx, w, reads, new(wave.Request))
	return replies, err
}

// ReadWave is ReadFor for reads that may have marks. If their sender confirms the term, the
// replies count only once the answer's Quorum is reached.
func (g *Group) ReadWave(ctx context.Context, w consensus.Witness, reads []Read, q *wave.Request) (replies []ReadReply, a wave.Answer, err error) {
	start := time.Now()
	var fault error
	read := func() {
		replies, fault = g.read(reads, q, &a, func() int64 { return g.clock.Stamp(g.replica.Term()) })
	}
	if q.SenderConfirms {
		a.Quorum, err = g.replica.ReadUnconfirmed(ctx, w, read)
	} else {
		err = g.replica.Read(ctx, w, read)
		a.Quorum.Term = g.replica.Term() // If it has not grown since an earlier answer, it is the confirmed one.
	}
	if err = cmp.Or(closed(err), fault); err != nil {
		return nil, wave.Answer{}, err
	}
	a.Micros = time.Since(start).Microseconds()
	g.latencies.Since(start, len(replies))
	return replies, a, nil
}

// linearize returns what read finds once the replica has applied everything that was
// acknowledged before the call, or before the witness spoke.
func linearize[T any](ctx context.Context, r *consensus.Replica, w consensus.Witness, read func() (T, error)) (T, error) {
	var found, nothing T
	var fault error
	if err := r.Read(ctx, w, func() { found, fault = read() }); err != nil {
		return nothing, closed(err)
	}
	return found, fault
}

// closed tells the end of the replica in this package's words.
func closed(err error) error {
	if errors.Is(err, consensus.ErrClosed) {
		return ErrClosed
	}
	return err
}

// read answers reads from what is published, until the replies are large or slow. now is
// the leader's log time, 0 if it stands. It sets the mark and the lookups of a.
func (g *Group) read(reads []Read, q *wave.Request, a *wave.Answer, now func() int64) ([]ReadReply, error) {
	v, p, err := g.view()
	if err != nil {
		return nil, err
	}
	defer v.Close()
	g.store.IfCold(func() { g.prefetchReads(v, p.View, reads) })
	a.Mark = p.View.Mark()
	a.Lookups = make([]wave.Lookups, len(q.Since))
	replies := make([]ReadReply, 0, len(reads))
	var lookups kv.Lookups
	start, size := time.Now(), 0
	at := now()           // once, so that the times in an EXEC agree
	var large *kv.Command // the last one that had no room
	for i, r := range reads {
		// Finding out that a read is large takes time, which the small ones behind it wait for.
		// So a repetition is refused unseen, and the others get less room.
		if large != nil && large.Room == r.Command.Room {
			if large.Op == r.Command.Op && large.DB == r.Command.DB && slices.EqualFunc(large.Args, r.Command.Args, bytes.Equal) {
				replies = append(replies, ReadReply{Code: machine.Throttled})
				continue
			}
			r.Command.Room /= crowdedShare
		}
		var own kv.Lookups
		since, marked := q.MarkOf(i)
		reply := g.readOne(v, p.View, r, since, at, &own)
		if marked {
			a.Lookups[i] = wave.Lookups{Hits: own.Hits, Misses: own.Misses}
		} else if reply.Code != machine.Throttled { // Otherwise the next try counts them.
			lookups.Add(own)
		}
		if replies = append(replies, reply); reply.Code == machine.Throttled {
			large = &reads[i].Command
		}
		if size += reply.Reply.Footprint(); size >= MaxReadBytes || !r.Command.Has(kv.FlagFast) && time.Since(start) >= readSlice {
			break
		}
	}
	if g.cfg.LookedUp != nil {
		g.cfg.LookedUp(lookups)
	}
	return replies, g.answer(v.Err())
}

// readOne executes one read. The remaining time of a key counts down by the
// leader's clock, which runs on while the log stands, but only the log clock
// says that it is over.
func (g *Group) readOne(rows machine.Reader, view *machine.View, r Read, since wave.Mark, now int64, lookups *kv.Lookups) ReadReply {
	cmd := r.Command
	cmd.Seed = rand.Uint32()
	if cmd.Has(kv.FlagIdleTimes) {
		cmd.Leader = &kv.Leader{Ahead: max(0, now-view.Clock()), Polls: &g.polls}
	}
	if cmd.Op == kv.OpTTL {
		cmd.Op = kv.OpPTTL
	}
	var code machine.Code
	var reply kv.Reply
	if since == (wave.Mark{}) {
		code, reply = view.ReadCounted(rows, r.Shard, cmd, lookups)
	} else {
		code, reply = view.ReadSince(rows, r.Shard, cmd, since, lookups)
	}
	if reply.Exceeds(cmd.Room) {
		return ReadReply{Code: machine.Throttled}
	}
	if cmd.Op != kv.OpPTTL || code != machine.OK || reply.Kind != kv.Int || reply.Int <= 0 {
		return ReadReply{code, reply, view.Ask(r.Shard)}
	}
	if now > view.Clock() {
		reply.Int = max(1, reply.Int-(now-view.Clock()))
	}
	if r.Command.Op == kv.OpTTL {
		reply.Int = (reply.Int + 500) / 1000 // as Redis rounds
	}
	return ReadReply{Code: code, Reply: reply}
}

// Published returns the newest view of the group, its log index and its tasks.
func (g *Group) Published() (index uint64, view *machine.View, tasks []migrate.Task) {
	p := g.published.Load()
	return p.Index, p.View, p.Tasks
}
