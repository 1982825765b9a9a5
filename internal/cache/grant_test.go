package cache

import "testing"

func TestAllot(t *testing.T) {
	old, fresh := Ages{10, 20}, Ages{30, 40}
	for _, c := range []struct {
		what       string
		own, other Claim
		allowance  int64
	}{
		{"room is lent", Claim{Bytes: 1600}, Claim{Bytes: 400}, 2200},
		{"an empty group gets its part of the room", Claim{}, Claim{Bytes: 1600}, 160},
		{"equal groups divide the excess", Claim{3000, 0, old}, Claim{1000, 0, old}, 2400},
		{"the older group takes all of it", Claim{2000, 0, old}, Claim{1600, 0, fresh}, 1600},
		{"the fresher one grows", Claim{1600, 0, fresh}, Claim{2000, 0, old}, 1625},
		{"but not beyond the size", Claim{4000, 0, fresh}, Claim{2000, 0, old}, 3200},
		{"an unsampled group looks first", Claim{1600, 0, old}, Claim{Bytes: 2000}, 1625},
		{"a borrower returns what another cannot evict", Claim{Bytes: 2000, Floor: 320}, Claim{Bytes: 2000, Floor: 2880}, 1200},
	} {
		if got := Allot(3200, 320, c.own, []Claim{c.other}); got.Allowance != c.allowance || got.Evicts != (c.allowance < c.own.Bytes) {
			t.Errorf("%s: %+v, want %d", c.what, got, c.allowance)
		}
	}
}

func TestThrottle(t *testing.T) {
	var throttle Throttle
	grant := Grant{Allowance: 1500}
	for _, step := range []struct {
		what                   string
		now, others, allowance int64
	}{
		{"the cache is crowded", 0, 2000, 1500},
		{"the others free some", 400, 1900, 1550},
		{"they pause", 800, 1900, 1550},
		{"they have stalled", 900, 1900, 1625},
	} {
		next := Allot(3200, 320, Claim{1600, 0, Ages{30, 40}}, []Claim{{Bytes: step.others}})
		grant = throttle.Apply(grant, next, 1600, step.now)
		if grant.Allowance != step.allowance || grant.Evicts {
			t.Errorf("%s: %+v, want %d", step.what, grant, step.allowance)
		}
	}
}
