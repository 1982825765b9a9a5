package wave

import (
	"math/rand/v2"
	"slices"
	"testing"

	"shardkv/internal/tooling/testsize"
)

var servers = []string{"a", "b", "c", "d", "e", "f"}

// raftModel has elections and changes of one voter at a time. A deposed leader goes on answering
// until it hears of a later term.
type raftModel struct {
	rng     *rand.Rand
	terms   map[string]uint64
	leaders []*modelLeader // by term
	voters  []string       // as committed
	written int            // acknowledged writes
}

type modelLeader struct {
	Witness
	voters  []string // its newest configuration, which need not be committed
	written int
}

func (m *raftModel) any() string { return servers[m.rng.IntN(len(servers))] }

func (m *raftModel) newest() *modelLeader { return m.leaders[len(m.leaders)-1] }

// reach brings a term to a bare majority of some voters.
func (m *raftModel) reach(voters []string, term uint64) {
	for _, i := range m.rng.Perm(len(voters))[:len(voters)/2+1] {
		m.terms[voters[i]] = term
	}
}

func (m *raftModel) elect() {
	l := &modelLeader{Witness{m.voters[m.rng.IntN(len(m.voters))], uint64(len(m.leaders) + 1)}, m.voters, m.written}
	m.terms[l.Server] = l.Term
	m.reach(m.voters, l.Term)
	m.leaders = append(m.leaders, l)
}

func (m *raftModel) step() {
	switch l, server := m.newest(), m.any(); m.rng.IntN(6) {
	case 0:
		m.elect()
	case 1: // A heartbeat reaches voters and others.
		m.terms[server] = l.Term
	case 2:
		if !slices.Equal(l.voters, m.voters) {
			return
		}
		l.voters = slices.DeleteFunc(slices.Clone(m.voters), func(s string) bool { return s == server })
		if len(l.voters) == len(m.voters) || len(l.voters) == 0 {
			l.voters = append(l.voters, server)
		}
	default:
		m.reach(l.voters, l.Term)
		m.voters = l.voters
		m.written++
		l.written = m.written
	}
}

// ask returns the answer of a server that takes itself for the leader, and the writes that it shows.
func (m *raftModel) ask(server string) (_ Answer, written int, ok bool) {
	term := m.terms[server]
	if term == 0 || m.leaders[term-1].Server != server {
		return Answer{}, 0, false
	}
	l := m.leaders[term-1]
	quorum := NewQuorum(term, slices.Clone(l.voters))
	quorum.Count(l.Witness)
	return Answer{Quorum: quorum}, l.written, true
}

// witnesses asks any servers, some twice, while the group goes on.
func (m *raftModel) witnesses() (all []Witness) {
	for range m.rng.IntN(4) {
		if m.rng.IntN(3) == 0 {
			m.step()
		}
		server := m.any()
		all = append(all, Witness{server, m.terms[server]})
	}
	return all
}

// confirm says whether witnesses, or a second answer of the server, confirm its first.
func (m *raftModel) confirm(server string, first Answer, earlier []Witness) bool {
	for _, w := range append(earlier, m.witnesses()...) {
		first.Quorum.Count(w)
	}
	if first.Quorum.Reached() {
		return true
	}
	second, _, ok := m.ask(server)
	for _, voter := range servers {
		second.Quorum.Count(Witness{voter, m.terms[voter]})
	}
	return ok && second.Confirms(&first)
}

func TestConfirmedReadsAreNeverStale(t *testing.T) {
	var confirmed, stale int
	for seed := range testsize.Pick[uint64](200, 5000) {
		m := &raftModel{rng: rand.New(rand.NewPCG(seed, 0)), terms: map[string]uint64{}, voters: servers[:3]}
		m.elect()
		for range 500 {
			m.step()
			acknowledged := m.written
			earlier := m.witnesses()
			server := m.any()
			answer, seen, ok := m.ask(server)
			if !ok {
				continue
			}
			stale += min(max(acknowledged-seen, 0), 1)
			if !m.confirm(server, answer, earlier) {
				continue
			}
			confirmed++
			if seen < acknowledged {
				t.Fatalf("seed %d: STALE: %s showed %d of %d writes", seed, server, seen, acknowledged)
			}
		}
	}
	if min(confirmed, stale) < 1000 {
		t.Errorf("only %d answers were confirmed, and %d were stale", confirmed, stale)
	}
}
