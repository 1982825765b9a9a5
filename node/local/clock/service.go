package clock

import (
	"cmp"
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/logtime"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/membership"
	"shardkv/node/local/reach"
	"shardkv/node/peers"
	"shardkv/node/peers/peercall"
)

const (
	syncEvery   = time.Second
	startPoll   = 50 * time.Millisecond
	joinTimeout = time.Second // after the start, for gossip to find other nodes
	logsPoll    = 10 * time.Millisecond
	logsTimeout = 2 * time.Second
	quietRounds = 10 // between comparisons, while the clock gives no cause for one
	askTimeout  = 400 * time.Millisecond
	maxAsked    = 8 // nodes in one comparison
)

// Service compares a node's steady clock with those of other nodes.
type Service struct {
	*Steady
	Self   string // this node's id
	Net    *transport.Transport
	Peers  *peers.Peers
	Gossip *membership.List
	// Logs returns what this node's replicas know, and whether they have applied their whole logs.
	Logs func() (latest logtime.Latest, applied bool)

	logsDue time.Time // when awaitLogs gives up; guarded by comparing
}

var clockCall = peercall.New(transport.KindClock, peercall.Wire(appendLatest, readLatest), peercall.Wire(appendSample, readSample))

// appendLatest appends nothing below cluster version 9.
func appendLatest(b []byte, latest logtime.Latest) []byte {
	if latest.Time == 0 {
		return b
	}
	return latest.Append(b)
}

func readLatest(r *wire.Reader) logtime.Latest {
	if r.Len() == 0 {
		return logtime.Latest{}
	}
	return logtime.ReadLatest(r)
}

func appendSample(b []byte, s sample) []byte {
	b = wire.AppendBool(binary.AppendVarint(b, s.time), s.confirmed)
	if s.latest.Time == 0 {
		return b
	}
	return binary.AppendVarint(s.latest.Append(b), s.wall)
}

func readSample(r *wire.Reader) sample {
	s := sample{time: r.Varint(), confirmed: r.Bool(), latest: readLatest(r)}
	s.wall = s.time
	if s.latest.Time != 0 {
		s.wall = r.Varint()
	}
	return s
}

// Serve answers the other nodes.
func (s *Service) Serve() {
	clockCall.Handle(s.Net, func(_ context.Context, _ string, theirs logtime.Latest) (sample, error) {
		ours, _ := s.Logs()
		return s.use(ours.Merge(theirs)).sample(), nil
	})
}

// Run waits until the cluster serves, and then watches the clock until ctx ends.
func (s *Service) Run(ctx context.Context, serving func() bool) {
	for !serving() {
		if !wake.Sleep(ctx, startPoll) {
			return
		}
	}
	before := suspended()
	s.Sync(ctx)
	var told logtime.Offset
	for round := 1; wake.Sleep(ctx, wake.Together(syncEvery)); round++ {
		total := suspended()
		s.resume(total - before)
		before = total
		s.Lag() // Earliest uses the result.
		latest, _ := s.Logs()
		r := s.use(latest)
		unsettled := !r.confirmed || r.steady != r.target || r.latest.Offset != told
		// A node that is cut off would take itself for the majority.
		if (unsettled || round%quietRounds == 0) && serving() {
			told = r.latest.Offset
			s.compareIf(ctx, func(reading) bool { return true })
		}
	}
}

// Sync takes the cluster's time over, unless this node has it already.
func (s *Service) Sync(ctx context.Context) {
	latest, _ := s.Logs()
	if s.use(latest).confirmed {
		return
	}
	// A group's only voter may lead before gossip has found anybody.
	for len(s.others()) == 0 && len(s.Gossip.Unheard()) > 0 && time.Since(s.started) < joinTimeout {
		if !wake.Sleep(ctx, startPoll) {
			return
		}
	}
	if s.comparing.Acquire(ctx, 1) != nil {
		return
	}
	defer s.comparing.Release(1)
	if s.read().confirmed {
		return
	}
	samples, asked := s.askOthers(ctx)
	if !slices.ContainsFunc(samples, func(other sample) bool { return other.confirmed }) && s.awaitLogs(ctx) {
		samples, asked = s.askOthers(ctx)
	}
	s.compare(samples, asked, reach.Quorum(s.Peers.Table()))
}

// awaitLogs waits briefly until the replicas have applied their logs, and says whether it had to.
// Otherwise an idle group could grant a lock, which would expire when a later log time is found.
func (s *Service) awaitLogs(ctx context.Context) (waited bool) {
	if s.logsDue.IsZero() {
		s.logsDue = time.Now().Add(logsTimeout)
	}
	for {
		latest, applied := s.Logs()
		s.use(latest)
		if applied || time.Now().After(s.logsDue) || !wake.Sleep(ctx, logsPoll) {
			return waited
		}
		waited = true
	}
}

// Settle compares the clocks at once if this one has just been set back, so that
// absolute expiry times are not refused until the next round of Run.
func (s *Service) Settle(ctx context.Context) {
	justSetBack := func(r reading) bool {
		return r.confirmed && r.latest.Time != 0 && r.steady-r.target > logtime.MaxSkew && r.jumpAge < pollsAfter
	}
	if justSetBack(s.read()) {
		s.compareIf(ctx, justSetBack)
	}
}

// compareIf waits for a comparison that is under way, and makes another if that is still needed.
func (s *Service) compareIf(ctx context.Context, needed func(reading) bool) {
	if s.comparing.Acquire(ctx, 1) != nil {
		return
	}
	defer s.comparing.Release(1)
	if needed(s.read()) {
		quorum := reach.Quorum(s.Peers.Table()) // One that returns later was not asked.
		samples, asked := s.askOthers(ctx)
		s.compare(samples, asked, quorum)
	}
}

// others returns the ids of up to maxAsked other live nodes.
func (s *Service) others() (nodes []string) {
	table := s.Peers.Table()
	for _, m := range s.Gossip.Members() {
		// After a partition, nodes may count for a quorum before gossip calls them alive.
		if (m.Alive || table.Nodes[m.Node].Answers) && m.Node != s.Self {
			nodes = append(nodes, m.Node)
		}
	}
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes[:min(len(nodes), maxAsked)]
}

// askOthers returns the other nodes' clocks as they are when it returns.
func (s *Service) askOthers(ctx context.Context) (samples []sample, asked int) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	nodes := s.others()
	latest := s.read().latest
	start := time.Now()
	answers := peercall.Gather(ctx, nodes, func(ctx context.Context, node string) (sample, error) {
		answer, err := clockCall.Ask(ctx, s.Net, node, latest)
		return answer.after(-time.Since(start)), cmp.Or(err, ctx.Err())
	})
	for _, answer := range answers {
		samples = append(samples, answer.after(time.Since(start)))
	}
	return samples, len(nodes)
}
