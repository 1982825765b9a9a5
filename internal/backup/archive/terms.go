package archive

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"regexp"
	"slices"
	"strconv"

	"shardkv/internal/standby"
)

const termsDir = "terms/"

// A term's file is empty, so that it needs no room and cannot be damaged. Its name has the term's number,
// that of the last point before it, and the ids of the old owner, the new owner and the destination.
// A claim only uses up a number.
var termName = regexp.MustCompile(`^(\d{10})\.(?:(\d{1,18})\.([\w-]+)\.([\w-]+)\.([0-9a-f]{12})|claim-\w+)$`)

// terms is what the files in termsDir say. The highest term names the destination's owner.
type terms struct {
	names   []string // of terms and claims, in order
	claimed int64    // the highest number in names

	destination standby.Registration // tells it from others; as in the highest term, which no late write changes

	number int64 // of the highest term; 0 if there is none
	owner  string
	since  int64 // the number of the last point before the owner took over
	former []string
}

func readTerms(ctx context.Context, s Storage) (t terms, err error) {
	names, err := s.list(ctx, termsDir)
	slices.Sort(names)
	for _, name := range names {
		t.add(name)
	}
	return t, err
}

// add takes the names in order.
func (t *terms) add(name string) {
	fields := termName.FindStringSubmatch(name)
	if fields == nil {
		return
	}
	t.names = append(t.names, name)
	t.claimed, _ = strconv.ParseInt(fields[1], 10, 64) // The pattern admits only numbers.
	from, to := fields[3], fields[4]
	if to == "" {
		return
	}
	id, _ := strconv.ParseUint(fields[5], 16, standby.RegistrationBits)
	t.destination = standby.Registration(id)
	if t.number == 0 {
		t.owner = from
	}
	if to != t.owner {
		t.former = append(t.former, t.owner)
		t.since, _ = strconv.ParseInt(fields[2], 10, 64)
	}
	t.number = t.claimed
	t.owner = to
}

// adopt lets terms overrule the catalog, which a late write may have replaced with an older one.
func (c *catalog) adopt(t terms) {
	c.terms = t
	if t.number == 0 {
		return
	}
	c.Version = max(c.Version, withTerms)
	c.Term = t.number
	c.Cluster = t.owner
	for _, cluster := range t.former {
		c.addFormer(cluster, c.Former[cluster])
	}
}

// readTerms completes a catalog whose owner matters.
func (c *catalog) readTerms(ctx context.Context, s Storage) error {
	t, err := readTerms(ctx, s)
	c.adopt(t)
	return err
}

// hasTerms says whether a standby has ever registered at the destination, or has been promoted from version 9 on.
func (d *destination) hasTerms() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.catalog.Term > 0
}

// id returns what a primary's shards record of the destination, once that has terms.
func (d *destination) id() standby.Registration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.catalog.terms.destination
}

// beginTerm makes a cluster the owner. It first claims the next number, and then checks that it still has
// the lock. Whoever takes the lock later sees the claim and chooses a higher number. So a term that is
// stored late never outranks a later one, and no write needs to be conditional.
func (d *destination) beginTerm(ctx context.Context, cluster string, newest Point) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	number := d.catalog.terms.claimed + 1
	claim := fmt.Sprintf("%010d.claim-%s", number, rand.Text())
	id := cmp.Or(d.catalog.terms.destination, 1+mathrand.N[standby.Registration](1<<standby.RegistrationBits-1))
	term := fmt.Sprintf("%010d.%d.%s.%s.%012x", number, newest.number, d.catalog.Cluster, cluster, id)
	if !termName.MatchString(term) {
		return fmt.Errorf("%s names no valid cluster: see `shardkv backup verify`", d.storage.path(manifestName))
	}
	for _, name := range []string{claim, term} {
		err := d.guardTerm(ctx, func(ctx context.Context) error {
			return d.lock.withReserve(func() error { return d.storage.put(ctx, termsDir+name, []byte{}) })
		})
		if err != nil {
			return err
		}
		d.catalog.terms.add(name)
	}
	slices.Sort(d.catalog.terms.names)
	d.catalog.adopt(d.catalog.terms)
	return nil
}

// guardTerm calls fn if this process still has the lock, and nobody else has claimed a term. The caller holds d.mu.
func (d *destination) guardTerm(ctx context.Context, fn func(context.Context) error) error {
	return d.lock.guard(ctx, func(ctx context.Context) error {
		stored, err := readTerms(ctx, d.storage)
		if err != nil {
			return err
		}
		if !slices.Equal(stored.names, d.catalog.terms.names) {
			return inUseError(d.storage)
		}
		return fn(ctx)
	})
}

// withoutStrays keeps one point of each number. A second is a stray, which a follower has listed after
// it lost the lock. The next point names the right one. If there is no next point, the one of the
// higher term is kept, and of two in the same term the later.
func withoutStrays(ctx context.Context, s Storage, points []Point) ([]Point, error) {
	for i := len(points) - 1; i > 0; i-- {
		if points[i-1].number != points[i].number {
			continue
		}
		near, _, err := readPoints(ctx, s, points[i-1:min(i+2, len(points))])
		if err != nil {
			return nil, err
		}
		laterIsStray := near[1].Term < near[0].Term
		if len(near) > 2 && near[2].Previous != "" {
			previous, _ := parsePoint(near[2].Previous)
			laterIsStray = previous.ID != points[i].ID
		}
		if laterIsStray {
			points[i-1], points[i] = points[i], points[i-1]
		}
		points = slices.Delete(points, i-1, i)
	}
	return points, nil
}
