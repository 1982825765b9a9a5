package reads

import (
	"context"
	"slices"
	"sync"
	"time"

	"shardkv/group"
	"shardkv/internal/wave"
	"shardkv/node/peers/rpc"
)

// A leader may have been replaced without knowing it. Its answer to a read is linearizable only if a
// majority of the voters still had its term at some time after the read began. By itself the leader
// finds that out with a round of messages to its followers.
//
// A wave can save that round, because it often visits those followers anyway, as the leaders of other
// groups. Suppose that A leads group 1, and B leads group 2 and follows group 1. The message to B also
// asks for B's term in group 1, which makes B a witness. The message to A says that the sender will
// confirm the term, so A answers at once, and names its term and the voters that are missing.
// The two messages have different senders, so B's word reaches that of A's message over a channel.
// No reply is handed out before the majority is complete.
//
// A witness that is late, has failed or has another term costs only time. The sender then calls the
// leader again and has it ask its voters after all. If that keeps happening, the group's messages do
// without witnesses for more and more waves.

// leaderState is what the answers to a group's reads have shown.
type leaderState struct {
	mu        sync.Mutex
	mark      wave.Mark
	witnesses wave.Backoff // whether they confirm its term in time
}

func (l *leaderState) skipsWitnesses() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.witnesses.Skip()
}

func (l *leaderState) noteWitnesses(inTime bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if inTime {
		l.witnesses.Succeeded()
	} else {
		l.witnesses.Failed()
	}
}

// chooseWitnesses has followers tell their terms, where a wave visits enough of their nodes anyway.
func (set *Set) chooseWitnesses(messages []*message) {
	if len(messages) < 2 || !set.cfg.HasWaves() {
		return
	}
	for _, m := range messages {
		if m.route == toLeader {
			m.leader, _ = set.cfg.Table.Leader(m.source.outbox.gid)
		}
	}
	for _, m := range messages {
		if m.leader != "" {
			m.chooseWitnesses(messages)
		}
	}
}

func (m *message) chooseWitnesses(messages []*message) {
	o := m.source.outbox
	replicas := o.set.cfg.Table.Replicas(o.gid)
	missing := len(replicas) / 2
	visits := make([]*message, 0, 8)
	for _, node := range replicas {
		at := slices.IndexFunc(messages, func(other *message) bool { return other.leader == node })
		switch {
		case node == m.leader:
		case node == o.set.cfg.Self: // Its term travels with the message.
			missing--
		case at >= 0:
			visits = append(visits, messages[at])
		}
	}
	if missing <= 0 || len(visits) < missing || o.leader.skipsWitnesses() {
		return
	}
	m.request.SenderConfirms = true
	m.witnesses = make(chan wave.Witness, len(visits))
	for _, visit := range visits {
		visit.request.TermsOf = append(visit.request.TermsOf, o.gid)
		visit.termsTo = append(visit.termsTo, m.witnesses)
	}
}

// askLeader sends a message to a node, and returns the replies once they are known to be linearizable.
func (o *outbox) askLeader(ctx context.Context, node string, m *message) (replies []group.ReadReply, err error) {
	set := o.set
	if len(m.request.Since) == 0 && !set.cfg.HasWaves() {
		return set.cfg.Sender.Read(ctx, node, o.gid, m.reads)
	}
	start := set.waves.now()
	replies, m.answer, err = set.cfg.Waves.ReadWave(ctx, node, o.gid, m.reads, &m.request)
	if err != nil {
		for _, to := range m.termsTo {
			to <- wave.Witness{} // so that nobody waits for it
		}
		return nil, err
	}
	for i, w := range m.answer.Witnesses {
		m.termsTo[i] <- w
	}
	if node != set.cfg.Self {
		set.waves.observe(o.gid, start, &m.answer)
	}
	o.leader.noteMark(m.answer.Mark)
	if quorum := &m.answer.Quorum; !quorum.Reached() {
		set.awaitWitnesses(quorum, m.witnesses)
		o.leader.noteWitnesses(quorum.Reached())
	}
	if !m.answer.Quorum.Reached() {
		return replies, o.confirmAtLeader(ctx, node, &m.answer)
	}
	return replies, nil
}

// awaitWitnesses gives up soon, since a witness may be held up by the reads of its own group.
func (set *Set) awaitWitnesses(quorum *wave.Quorum, witnesses <-chan wave.Witness) {
	timeout := time.NewTimer(set.waves.witnessTimeout())
	defer timeout.Stop()
	for left := cap(witnesses); left > 0 && !quorum.Reached(); left-- {
		select {
		case w := <-witnesses:
			quorum.Count(w)
		case <-timeout.C:
			for len(witnesses) > 0 { // This goroutine may just have run late.
				quorum.Count(<-witnesses)
			}
			return
		}
	}
}

// confirmAtLeader has the replica that gave an answer ask the voters itself, by a call without reads.
func (o *outbox) confirmAtLeader(ctx context.Context, node string, first *wave.Answer) error {
	_, second, err := o.set.cfg.Waves.ReadWave(ctx, node, o.gid, nil, new(wave.Request))
	if err == nil && !second.Confirms(first) {
		return &rpc.NotLeaderError{Leader: node} // It has been elected anew.
	}
	return err
}
