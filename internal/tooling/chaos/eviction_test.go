//go:build chaos

package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/tooling/harness"
)

const (
	evictingDB   = "9"
	evictingSize = 512 << 10
	// A list is too long to be deleted in the entry that evicts it.
	evictingListLen = 20
	firstPipelines  = 24 // fill three quarters of the cache
)

// startEvicting fills a cache beside the checked keys, and keeps it turning over until the run stops.
func (r *run) startEvicting() {
	if _, stderr, status := r.w.members[0].view().CLI(time.Minute, "cache", "set", evictingDB, "--size", fmt.Sprint(evictingSize, "B")); status != 0 {
		r.t.Fatal(stderr)
	}
	r.evicting = true
	next := 0
	for range firstPipelines { // A pipeline waits for each fault, so a short run might never fill the cache.
		next = pushAndRead(r.t, r.w.members[0], next)
	}
	r.tasks.Go(func() {
		for wait(r.ctx, 100*time.Millisecond) {
			if m := r.w.members[rand.IntN(len(r.w.members))]; m.usable() {
				next = pushAndRead(r.t, m, next)
			}
		}
	})
}

// pushAndRead adds lists from a number on, and wants earlier ones whole or gone. It returns the next number.
func pushAndRead(t *testing.T, m *member, next int) int {
	conn := &harness.Client{Addr: m.view().Client}
	defer conn.Close()
	if _, _, err := conn.Do("SELECT", evictingDB); err != nil {
		return next
	}
	elements := slices.Repeat([]string{strings.Repeat("x", 100)}, evictingListLen)
	var commands [][]string
	for range 8 {
		commands = append(commands, append([]string{"RPUSH", fmt.Sprint(next, ".list")}, elements...))
		commands = append(commands, []string{"LRANGE", fmt.Sprint(next-rand.IntN(400), ".list"), "0", "-1"})
		next++
	}
	for i, result := range conn.Pipeline(commands...) {
		if list, _ := result.Reply.([]any); len(list) != 0 && len(list) != evictingListLen {
			t.Errorf("%v at %s has %d elements", commands[i], m.Name, len(list))
		}
	}
	return next
}

// checkEvicting wants the cache within its bounds. It then flushes the keys, since verify counts
// those of the other clients.
func (r *run) checkEvicting() {
	n := r.w.members[0].view()
	var list []adminapi.Cache
	err := harness.Await(quiesce, func(ctx context.Context) error {
		err := n.Get(ctx, adminapi.PathCaches, &list)
		if len(list) != 1 || list[0].Evicted == 0 || list[0].Used < evictingSize*7/10 || list[0].Used > evictingSize*11/10 {
			return fmt.Errorf("the cache is at %+v (%v)", list, err)
		}
		return nil
	})
	if err != nil {
		r.t.Error(err)
	}
	r.w.note("eviction: %+v", list)
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	must(r.t, conn.Pipeline([]string{"SELECT", evictingDB}, []string{"FLUSHDB"})[1].Err)
}
