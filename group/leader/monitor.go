package leader

import (
	"context"
	"log/slog"
	"time"

	"shardkv/group/precheck"
	"shardkv/internal/base/wake"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
)

const (
	// exchangeEvery is how often the voters compare their clocks.
	exchangeEvery = time.Second
	// exchangeTimeout is how long one may take to answer.
	exchangeTimeout = 500 * time.Millisecond
	// transferTimeout is how long a leader with a full disk tries to hand over.
	transferTimeout = 5 * time.Second
)

// Monitor feeds a leader's clock and its knowledge of the disks.
type Monitor struct {
	Self    string // this replica's server id
	Replica *consensus.Replica
	Clock   *Clock
	Disks   *precheck.Disks
	// Ask asks a voter for its wall clock, in ms since the Unix epoch, and its disk.
	Ask func(ctx context.Context, server string) (wall int64, disk precheck.Disk, err error)
	Log *slog.Logger
}

// Exchange compares this leader's clock with its voters', at once and then
// every second, and hands over when it is too far off. The first exchange of a
// term is over as soon as a majority has answered, since clients wait for it;
// the second follows at once and hears everybody's disk.
func (m *Monitor) Exchange(ctx context.Context, term uint64) {
	defer m.Disks.Forget()
	if m.Clock.Host != nil {
		m.Clock.Host.Sync(ctx)
	}
	for {
		first := !m.Clock.Compared(term)
		heard, voters := m.ask(ctx, first)
		var others []int64
		disks := map[string]precheck.Disk{}
		for _, a := range heard {
			others = append(others, a.Wall+time.Since(a.at).Milliseconds())
			disks[a.server] = a.Disk
		}
		if why := m.Disks.Hear(disks, voters); why != "" {
			m.Log.Warn("commands that add data are refused", "reason", why)
		}
		if !m.Clock.Exchanged(term, others, voters) {
			m.handOver(ctx, m.Clock.Skew())
		} else if skew := m.jumpSkew(heard); max(skew, -skew) > maxSkew {
			m.handOver(ctx, skew)
		}
		if first && m.Clock.Compared(term) && ctx.Err() == nil {
			continue
		}
		if !wake.Sleep(ctx, exchangeEvery) {
			return
		}
	}
}

// jumpSkew compares the host's own clock with those of the voters. A jump does not reach the
// stamps, but a leader whose clock is behind would refuse expiry times that have passed.
func (m *Monitor) jumpSkew(heard []answer) int64 {
	if m.Clock.Host == nil {
		return 0
	}
	nodes := make([]string, len(heard))
	for i, a := range heard {
		nodes[i] = shard.NodeOf(a.server)
	}
	return m.Clock.Host.JumpSkew(nodes)
}

func (m *Monitor) handOver(ctx context.Context, skew int64) {
	m.Log.Warn("clock too far from the other voters', handing over", "skew_ms", skew)
	if err := m.Replica.Transfer(ctx); err != nil {
		m.Log.Warn("leadership stays", "reason", err)
	}
}

// answer is what one voter said.
type answer struct {
	Wall   int64
	Disk   precheck.Disk
	server string
	at     time.Time // halfway between question and answer
	err    error
}

// ask asks the other voters for their vitals. soon: the answers of a majority
// are enough.
func (m *Monitor) ask(ctx context.Context, soon bool) (heard []answer, voters int) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	answers, asked := make(chan answer), 0
	for _, s := range m.Replica.Status().Servers {
		if !s.Voter {
			continue
		}
		voters++
		if s.ID == m.Self {
			continue
		}
		asked++
		go m.askOne(ctx, s, answers)
	}
	for ; asked > 0 && !(soon && len(heard)+1 > voters/2); asked-- {
		select {
		case a := <-answers:
			if a.err == nil { // a voter that does not answer has no say
				heard = append(heard, a)
			}
		case <-ctx.Done():
			asked = 1
		}
	}
	return heard, voters
}

func (m *Monitor) askOne(ctx context.Context, s consensus.Server, answers chan<- answer) {
	sent := time.Now()
	wall, disk, err := m.Ask(ctx, s.ID)
	select {
	case answers <- answer{wall, disk, s.ID, sent.Add(time.Since(sent) / 2), err}:
	case <-ctx.Done():
	}
}

// Watch gives leadership away while this replica cannot apply, so that the
// group goes on where a majority can. It does so before the term has begun, too:
// a leader that is stuck never gets ready.
func (m *Monitor) Watch(ctx context.Context) {
	for ctx.Err() == nil {
		woken := m.Disks.Alarm.Next() // before the look, which may take long
		switch disk := m.Disks.Own(); {
		case disk.Hangs:
			m.GiveUp(ctx)
		case m.Disks.Stuck() || disk.Full:
			m.Relieve(ctx)
		}
		wake.Await(ctx, woken, wake.Together(exchangeEvery))
	}
}

// Able returns the voters that can apply, by server id; none if this replica
// does not lead.
func (m *Monitor) Able(ctx context.Context) (list []string) {
	if !m.Replica.Status().Leading {
		return nil
	}
	heard, _ := m.ask(ctx, false)
	for _, a := range heard {
		if !a.Disk.Full && !a.Disk.Hangs {
			list = append(list, a.server)
		}
	}
	return list
}

// Relieve hands over to a voter that can apply; if there is none, it stays.
func (m *Monitor) Relieve(ctx context.Context) {
	able := m.Able(ctx)
	if len(able) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	err := m.Replica.Transfer(ctx, able...)
	m.Log.Warn("disk full, handing over", "to", able, "failed", err)
}

// GiveUp ends a leader whose disk hangs, if there is a voter with another: it need
// not wait as long for a write of its own. It does not hand over: as soon as it
// has something to write, it could not.
func (m *Monitor) GiveUp(ctx context.Context) {
	if len(m.Able(ctx)) > 0 {
		m.Replica.Stall("its disk hangs")
	}
}
