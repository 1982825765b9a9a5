package consistency

import "slices"

// vote is one replica's hash of one shard.
type vote struct {
	Server string
	Voter  bool
	Hash   string // "" if it has no such shard
}

// outcome is the result of comparing one shard.
type outcome struct {
	Equal    bool     // all votes are the same
	Known    bool     // the group's content could be determined
	Hash     string   // of that content
	Diverged []string // servers with another hash
}

// tally takes the hash of a majority of all voters, silent ones included, as the
// group's content, so no rebuild that follows can cost the group its majority. It
// needs two replicas, because one always agrees with itself. Non-voters do not
// count: any number of them may have been copied from one bad source.
func tally(votes []vote, voters int) outcome {
	if len(votes) < 2 {
		return outcome{}
	}
	copies, voting := map[string]int{}, map[string]int{}
	for _, b := range votes {
		copies[b.Hash]++
		if b.Voter {
			voting[b.Hash]++
		}
	}
	if len(copies) == 1 {
		return outcome{Equal: true, Hash: votes[0].Hash, Known: true}
	}
	for hash, n := range voting {
		if 2*n <= voters || copies[hash] < 2 {
			continue
		}
		v := outcome{Hash: hash, Known: true}
		for _, b := range votes {
			if b.Hash != hash {
				v.Diverged = append(v.Diverged, b.Server)
			}
		}
		slices.Sort(v.Diverged)
		return v
	}
	return outcome{}
}

// outlier picks one server that diverged in both outcomes, or "". It prefers the
// leader, because clients read from it.
func outlier(first, second outcome, leader string) string {
	both := slices.DeleteFunc(slices.Clone(second.Diverged), func(s string) bool { return !slices.Contains(first.Diverged, s) })
	switch {
	case slices.Contains(both, leader):
		return leader
	case len(both) > 0:
		return both[0]
	default:
		return ""
	}
}
