package precheck

import (
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/kv"
)

// Refuse answers the commands that add data, or all, with -OOM and has execute run the rest.
// why and all are those of Disks.Shortage. It also returns how many commands it refused.
// repeated says whether a command's idempotency record would answer it, so that it adds nothing.
//
// A batch goes on under its number without the commands that were refused. If
// its outcome is lost it comes back whole and in doubt, and the dedup table's
// answer has fewer replies than it has commands: its sender then knows that it
// cannot tell, which is true.
//
// A wide batch is never cut. It is refused as Locked, and its commands come again in other ways.
func Refuse(view *machine.View, batches []machine.Batch, why string, all bool, repeated func(kv.Command) bool,
	execute func([]machine.Batch) ([]machine.BatchReply, error)) (_ []machine.BatchReply, refused int, _ error) {
	what := "commands that add data are refused"
	if all {
		what = "nothing can be executed"
	}
	refusal := kv.ErrorReply("OOM " + why + "; " + what + " until there is more")
	replies, list := make([]machine.BatchReply, len(batches)), make([]sifted, len(batches))
	var pass []machine.Batch
	for i, b := range batches {
		list[i] = sift(b, all, repeated)
		replies[i] = view.Refusal(b.Shard)
		if replies[i].Code == machine.OK { // else the owner may have room: its code is the answer
			refused += list[i].count
		}
		if list[i].passes() {
			pass = append(pass, list[i].batch)
		}
	}
	var got []machine.BatchReply
	if len(pass) > 0 {
		var err error
		if got, err = execute(pass); err != nil {
			return nil, 0, err
		}
	}
	for i := range list {
		if list[i].passes() {
			replies[i], got = got[0], got[1:]
		}
		replies[i] = list[i].reply(replies[i], refusal)
	}
	return replies, refused, nil
}

// sifted is a batch of which commands may have been taken out.
type sifted struct {
	batch   machine.Batch // with what passes
	refused []bool        // by command of the whole batch
	count   int           // refused
	locked  bool          // it is a wide batch, and refused whole
}

func (s sifted) passes() bool { return len(s.batch.Commands) > 0 || s.batch.Step != nil }

// sift takes out the commands that add data, or all. A batch in doubt stays
// whole: what was or may yet be executed cannot be called refused.
func sift(b machine.Batch, all bool, repeated func(kv.Command) bool) sifted {
	s := sifted{batch: b}
	if b.InDoubt {
		return s
	}
	if b.Step != nil { // those that release locks always pass
		if b.Step.Validates() && (all || b.Step.Grows) {
			return sifted{refused: []bool{true}, count: 1}
		}
		return s
	}
	if b.Wide {
		if all || slices.ContainsFunc(b.Commands, kv.Command.Grows) {
			return sifted{locked: true}
		}
		return s
	}
	s.refused = make([]bool, len(b.Commands))
	s.batch.Commands = make([]kv.Command, 0, len(b.Commands))
	for i, c := range b.Commands {
		if s.refused[i] = all || c.Grows() && (c.Once == nil || !repeated(c)); s.refused[i] {
			s.count++
		} else {
			s.batch.Commands = append(s.batch.Commands, c)
		}
	}
	return s
}

// reply puts the refusals back between the replies of what was executed.
func (s sifted) reply(p machine.BatchReply, refusal kv.Reply) machine.BatchReply {
	if s.locked && p.Code == machine.OK {
		p.Code = machine.Locked
	}
	if s.count == 0 || p.Code != machine.OK {
		return p
	}
	whole, rest := make([]kv.Reply, 0, len(s.refused)), p.Replies
	for _, refused := range s.refused {
		switch {
		case refused:
			whole = append(whole, refusal)
		case len(rest) > 0:
			whole, rest = append(whole, rest[0]), rest[1:]
		}
	}
	p.Replies = whole
	return p
}
