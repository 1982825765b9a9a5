package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"shardkv/internal/standby"
)

// maxRunPoints is how many increments a standby applies at once, unless it has begun with more.
const maxRunPoints = 1000

// catchUp applies the next points, and says whether the standby then has the newest. It returns
// damage only once it has applied all that precedes it, and no later full point helps.
func (s *site) catchUp(ctx context.Context, h head) (current bool, err error) {
	if err := s.checkFits(h); err != nil {
		return false, err
	}
	from, newest := s.Shards.Base(), h.newest.point()
	if s.Shards.Whole() && from.Number == newest.number {
		return true, nil
	}
	var damage error
	if from.Number > 0 {
		chain, err := s.incrementsAfter(ctx, h, from)
		if err != nil && !isDamage(err) {
			return false, err
		}
		damage = cmp.Or(s.applyUndamaged(ctx, chain), err)
	}
	reached := s.Shards.Base().Number
	if from.Number == 0 || isDamage(damage) && reached == from.Number && newest.base > reached {
		if damage != nil && !errors.Is(damage, errNoRoom) {
			s.Warn(fmt.Sprintf("%v, so all data is copied again from a later full point", damage))
		}
		damage = s.reload(ctx, newest)
	}
	if s.Shards.Base().Number > from.Number {
		return s.Shards.Base().Number == newest.number, nil
	}
	return false, cmp.Or(damage, s.divergedError()) // Without an error, the caller would repeat this for ever.
}

// checkFits refuses a destination whose points the standby must not apply.
func (s *site) checkFits(h head) error {
	if m := h.newest; m.Shards != 0 && (m.Shards != len(s.Shards) || !m.Families.Equal(s.Families)) {
		families, _ := json.Marshal(append([][]string{}, m.Families.Lists()...)) // which is also TOML
		return fmt.Errorf("the primary spreads its keys differently: form the standby anew with shards = %d and key_families = %s under [cluster]", m.Shards, families)
	}
	own := s.Shards.Newest()
	if own.Cluster == s.id() && h.newest.Cluster == s.id() && own.Time > h.newest.Time.UnixMilli() {
		return fmt.Errorf("the final point went to another destination than %s: run `shardkv standby promote` with that one, "+
			"and stop its `backup follow` before you demote again", s.Storage.path(""))
	}
	if own.Number > 0 && (!h.Knows(own.Cluster) || own.Number > h.newest.Number || own.Number == h.newest.Number && own.ID != h.newest.ID) {
		return s.divergedError()
	}
	return nil
}

// checkDiscard refuses to reload a cluster from its own points, if those may lack its last writes.
// So `demote --discard` at the primary, by mistake, costs no key.
func (s *site) checkDiscard(h head) error {
	if h.Cluster != s.id() || h.newest.Cluster != s.id() || h.Final || s.Shards.Newest().Number > 0 {
		return nil
	}
	return fmt.Errorf("this cluster is the primary of %s, and was demoted without a final point: `shardkv standby promote --as-is` opens it again with all its keys; "+
		"`promote DEST --force` at either site loses its writes after %s", s.Storage.path(""), exactTime(h.newest.Time))
}

func (s *site) divergedError() error {
	return fmt.Errorf("the points in %s do not continue the standby's: check the destination, or copy all data again with `shardkv standby demote --discard`", s.Storage.path(""))
}

// incrementsAfter returns the manifests that follow a point, oldest first, up to any damage.
func (s *site) incrementsAfter(ctx context.Context, h head, from standby.Point) (chain []manifest, err error) {
	last := min(h.newest.Number, max(from.Number+maxRunPoints, s.Shards.Newest().Number))
	manifests, err := s.manifestsBetween(ctx, h, from.Number+1, last)
	if err != nil {
		return nil, err
	}
	previous := cutKey{from.Number, from.ID}
	for number := from.Number + 1; number <= last; number++ {
		m, found := manifests[number]
		if !found {
			return chain, damageError{s.Storage.path(pointsDir), fmt.Sprintf("lacks the point number %d, which is pruned or damaged", number)}
		}
		if linked, _ := parsePoint(m.Previous); linked.cutKey() != previous && !m.point().Full {
			return nil, s.divergedError()
		}
		chain = append(chain, m)
		previous = m.point().cutKey()
	}
	return chain, nil
}

// manifestsBetween returns the undamaged manifests by number, without full copies.
func (s *site) manifestsBetween(ctx context.Context, h head, first, last int64) (map[int64]manifest, error) {
	manifests := map[int64]manifest{}
	if h.newest.Number-first < smallRequests { // A few links cost less than a listing.
		for name := h.newest.point().name(); ; {
			m, err := readPoint(ctx, s.Storage, name)
			if err != nil {
				break
			}
			name = cmp.Or(m.Increment, m.Previous)
			if m.Increment == "" {
				manifests[m.Number] = m
			}
			if m.Increment == "" && m.Number <= first {
				return manifests, nil
			}
		}
	}
	names, err := s.Storage.list(ctx, pointsDir)
	if err != nil {
		return nil, err
	}
	history, err := listPoints(ctx, s.Storage) // It has no strays, and no increment that was copied.
	if err != nil {
		return nil, err
	}
	ids := map[int64]string{}
	for _, p := range history {
		ids[p.number] = p.ID
	}
	var points []Point
	for _, name := range names {
		if p, ok := parsePoint(pointsDir + name); ok && first <= p.number && p.number <= last && p.ID == ids[p.number] {
			points = append(points, p)
		}
	}
	listed, damage, err := readPoints(ctx, s.Storage, points)
	for i, m := range listed {
		if damage[i] == nil && m.Increment == "" {
			manifests[m.Number] = m
		}
	}
	return manifests, err
}

// reload applies the chain of the newest point. If a manifest of that is damaged, it begins with its full point alone.
func (s *site) reload(ctx context.Context, newest Point) error {
	points, err := listPoints(ctx, s.Storage)
	if err != nil {
		return err
	}
	begun, _ := s.Shards.Progress()
	var damage error = damageError{s.Storage.path(pointsDir), "has no full point"}
	for _, number := range []int64{begun.Target.Number, newest.number, chainStart(points, newest.number)} {
		at := slices.IndexFunc(points, func(p Point) bool { return p.number == number })
		if at < 0 || number < s.Shards.Newest().Number || number < chainStart(points, newest.number) && !begun.Reload {
			continue
		}
		chain, err := readChain(ctx, s.Storage, points[at])
		if err == nil {
			slices.Reverse(chain)
			err = s.applyUndamaged(ctx, chain)
		}
		if !isDamage(err) {
			return err
		}
		damage = err
	}
	return damage
}

// applyUndamaged applies consecutive points, or after damage the first half of them. It never stops
// before the newest point of which a shard has records.
func (s *site) applyUndamaged(ctx context.Context, chain []manifest) error {
	if len(chain) == 0 {
		return nil
	}
	least := max(1, int(s.Shards.Newest().Number-chain[0].Number+1))
	if least > len(chain) {
		return damageError{s.Storage.path(pointsDir), "lacks a point that the standby has begun to apply"}
	}
	n := len(chain)
	if _, steps := s.Shards.Progress(); steps > 0 { // The run is finished first, so that its steps count.
		n = least
	}
	for {
		err := s.apply(ctx, chain[:n])
		if !isDamage(err) || n == least || s.Shards.Newest().Number >= chain[n-1].Number {
			return err
		}
		n = max(n/2, least)
	}
}
