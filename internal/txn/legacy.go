package txn

// This file is used only below version.Holds.

// strictCopies is the number of conflicts after which a copy may ignore that fields expire meanwhile.
const strictCopies = 3

// anyLeaderBehind says whether a leader's clock was behind the log time of a key when that was
// loaded. The leaders have answered at other moments, which this node's clock tells apart.
func (a *Attempt) anyLeaderBehind(k *key) bool {
	for _, leader := range a.leaders {
		if leader.now+max(k.wall-leader.wall, 0) < k.clock {
			return true
		}
	}
	return false
}
