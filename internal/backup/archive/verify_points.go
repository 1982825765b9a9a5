package archive

import (
	"cmp"
	"context"
	"fmt"
	"maps"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
)

// verifyPoints checks each file of each chain once.
func (o Options) verifyPoints(ctx context.Context, found contents) (Verified, error) {
	if len(found.points) == 0 {
		return Verified{}, noPointError(o.Storage)
	}
	var good Verified
	damage := damageReport{warn: o.Warn, first: found.catalogDamage}
	for rest := found.points; len(rest) > 0; {
		end := 1
		for end < len(rest) && !rest[end].Full {
			end++
		}
		chain := rest[:end]
		rest = rest[end:]
		intact, faults, err := o.verifyChain(ctx, chain)
		if err != nil {
			return Verified{}, err
		}
		if len(faults) > 0 && pruned(ctx, o.Storage, chain[0].number) {
			continue
		}
		for _, fault := range faults {
			_ = damage.add(fault) // each is a damage
		}
		if len(intact) < len(chain) {
			from, to := chain[len(intact)].Time, chain[end-1].Time
			o.Warn(fmt.Sprintf("the points from %s to %s cannot be restored", from.Format(TimeLayout), to.Format(TimeLayout)))
		}
		if len(intact) > 0 {
			good.Points += len(intact)
			good.Summary = intact[len(intact)-1].Summary
		}
	}
	switch {
	case damage.first != nil && good.Points > 0:
		return good, fmt.Errorf("%w: the newest point that can be restored is that of %s", damage.first, good.Time.Format(TimeLayout))
	case damage.first != nil:
		return good, fmt.Errorf("%w: %s", damage.first, hintDamage)
	case good.Points == 0:
		return good, fmt.Errorf("all points in %s were pruned before they were checked: give `backup follow` a longer --keep", o.Storage.path(""))
	}
	return good, nil
}

// verifyChain returns the manifests of the points before the first damage, and every damage.
func (o Options) verifyChain(ctx context.Context, chain []Point) (intact []manifest, faults []error, err error) {
	manifests, damage, err := readPoints(ctx, o.Storage, chain)
	if err != nil {
		return nil, nil, err
	}
	firstBad := len(chain)
	if !chain[0].Full {
		firstBad = 0
	}
	faults = lostCopies(o.Storage, chain)
	if err := readIncrementOf(ctx, o.Storage, &manifests[0]); isDamage(err) {
		faults = append(faults, err)
	} else if err != nil {
		return nil, nil, err
	}
	var files []file
	var owners []int // the index in chain for each file
	for i, m := range manifests {
		var replaced error
		if i > 0 && damage[i-1] == nil && !manifests[i-1].isParentOf(&m) {
			replaced = damageError{o.Storage.path(m.Previous), "was replaced"}
		}
		if fault := cmp.Or(damage[i], replaced); fault != nil {
			faults = append(faults, fault)
			firstBad = min(firstBad, i)
		}
		for _, f := range m.Files {
			files = append(files, f)
			owners = append(owners, i)
		}
	}
	keyed := keyedCopies{}
	begun := 0 // points; some have no files
	err = o.eachFile(ctx, "verifying the chain of "+chain[0].Time.Format(TimeLayout), files, func(i int, records []byte, err error) error {
		if err == nil && owners[i] < firstBad {
			for ; begun <= owners[i]; begun++ {
				keyed.dropReplaced(&manifests[begun])
			}
			err = keyed.check(o.Storage, files[i].Name, records)
		}
		if !isDamage(err) {
			return err
		}
		faults = append(faults, err)
		firstBad = min(firstBad, owners[i])
		return nil
	})
	return manifests[:firstBad], faults, err
}

// lostCopies returns a damage for each full point that a chain names but lacks. Its points may
// still be restored from an earlier one.
func lostCopies(s Storage, chain []Point) (faults []error) {
	lost := func(number int64) {
		faults = append(faults, damageError{s.path(fmt.Sprintf(pointsDir+"%010d-%[1]d-*.json", number)), "is missing"})
	}
	base := chain[0].number
	if !chain[0].Full {
		lost(base)
	}
	for _, p := range chain {
		if p.base > base {
			base = p.base
			lost(base)
		}
	}
	return faults
}

// readIncrementOf checks the increment whose place a full copy has taken. No restore needs it.
func readIncrementOf(ctx context.Context, s Storage, m *manifest) error {
	if _, ok := parsePoint(m.Increment); !ok {
		return nil
	}
	increment, err := readPoint(ctx, s, m.Increment)
	if err != nil {
		return err
	}
	return readFiles(ctx, s, increment.Files)
}

// keyedCopies has the keys that the later points of a chain may patch.
type keyedCopies map[kv.Key]bool

// dropReplaced precedes the files of a point.
func (k keyedCopies) dropReplaced(m *manifest) {
	if len(m.Replaced) > 0 {
		maps.DeleteFunc(k, func(key kv.Key, _ bool) bool { return m.replaces(m.shardOf([]byte(key.Name)), key.DB) })
	}
}

// check must be given the files from the oldest point to the newest.
func (k keyedCopies) check(s Storage, file string, records []byte) error {
	return backup.EachRecord(records, func(rec backup.Record) error {
		switch {
		case rec.Form == backup.Plain:
			delete(k, rec.Name())
		case rec.Form == backup.Keyed:
			k[rec.Name()] = true
		case !k[rec.Name()]:
			return noBaseError(s, file, rec.Name())
		}
		return nil
	})
}
