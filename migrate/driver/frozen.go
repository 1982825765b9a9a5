package driver

import (
	"context"
	"sync"
	"time"

	"shardkv/internal/shard"
	"shardkv/migrate"
)

// FrozenOnly as the maxBytes of Donors.Chunks asks for one chunk of the shards that
// are frozen already. It starts no move.
const FrozenOnly = 0

// frozenEvery is how often donors are asked for such shards during a live copy.
const frozenEvery = 250 * time.Millisecond

// pullFrozen fetches frozen shards that wait for their turn. A lost answer or an election
// can leave one behind, and live copies may occupy every slot for minutes.
func (d *Driver) pullFrozen(ctx context.Context, r *running, wg *sync.WaitGroup) {
	if time.Since(r.askedFrozen) < frozenEvery || !d.copying.Swap(false) {
		return
	}
	r.askedFrozen = time.Now()
	waiting := map[shard.GID][]migrate.Task{}
	for _, t := range d.cfg.Group.Tasks() {
		if t.Kind == migrate.Pull && !r.active[keyOf(t)] {
			waiting[t.Peer] = append(waiting[t.Peer], t)
		}
	}
	for gid, tasks := range waiting {
		if _, busy := d.askingFrozen.LoadOrStore(gid, true); busy {
			continue
		}
		wg.Go(func() {
			defer d.askingFrozen.Delete(gid)
			asking, cancel := context.WithTimeout(ctx, firstTimeout)
			defer cancel()
			f := fetched{asked: time.Now()}
			if f.raw, f.chunks, f.err = d.cfg.Donors.Chunks(asking, gid, tasks[0].Epoch, placesOf(tasks), FrozenOnly); f.err == nil {
				d.came(tasks, f, agreed(d.take(ctx, f.raw)) == nil)
			}
		})
	}
}

func placesOf(tasks []migrate.Task) (places []migrate.Place) {
	for _, t := range tasks {
		places = append(places, migrate.Place{Shard: t.Shard, Cursor: t.Cursor})
	}
	return places
}
