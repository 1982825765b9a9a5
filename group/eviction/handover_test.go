package eviction

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/cache"
	"shardkv/internal/shard"
)

// failingPeers fails so many requests for a page, and then reports that hash 7 was used at time 9.
type failingPeers struct {
	Peers
	failures int
}

func (p *failingPeers) Page(context.Context, string, cache.Cursor) (cache.Page, error) {
	if p.failures > 0 {
		p.failures--
		return cache.Page{}, errors.New("no answer")
	}
	return cache.Page{Accesses: cache.Access{Use: cache.Use{Hash: 7}, At: 9}.Append(nil)}, nil
}

func TestFetchRetriesAndBoundsTheWait(t *testing.T) {
	for _, failures := range []int{3, fetchTries - 1} {
		synctest.Test(t, func(t *testing.T) {
			e, _ := smallCache()
			e.Connect(&failingPeers{failures: failures})
			e.startFetches(t.Context(), new(sync.WaitGroup), map[holder][]shard.ID{{"other", 1}: {0}})
			<-time.After(min(fetchWait, time.Duration(failures)*fetchPause) - time.Millisecond)
			if !e.pending.has(0) {
				t.Errorf("%d failures: the shard is released early", failures)
			}
			<-time.After(2 * time.Millisecond)
			if e.pending.has(0) {
				t.Errorf("%d failures: the shard is still pending", failures)
			}
			<-time.After(fetchTries * fetchPause)
			if e.record(0).lastUse(0, 7) == 0 {
				t.Errorf("%d failures: the use is lost", failures)
			}
		})
	}
}

func TestPendingShardsAreLeftOut(t *testing.T) {
	var p pendingShards
	counts := []int64{10, 20, 25}
	p.add([]shard.ID{1}, 1)
	if got := p.leaveOut(counts); !slices.Equal(got, []int64{10, 0, 25}) || p.holdMost(counts) {
		t.Errorf("counts %v, holdMost %v", got, p.holdMost(counts))
	}
	p.add([]shard.ID{0}, 1)
	if !p.holdMost(counts) {
		t.Error("eviction goes on with 25 of 55 keys")
	}
}

// frozenPeer answers for every node but one.
type frozenPeer struct{ failingPeers }

func (p *frozenPeer) Page(ctx context.Context, node string, c cache.Cursor) (cache.Page, error) {
	if node == "frozen" {
		<-ctx.Done()
		return cache.Page{}, ctx.Err()
	}
	return p.failingPeers.Page(ctx, node, c)
}

func TestSilentHolderIsAwaitedOnlyIfItsGroupIsSilent(t *testing.T) {
	for gid, awaited := range map[shard.GID]bool{1: false, 2: true} {
		synctest.Test(t, func(t *testing.T) {
			e, _ := smallCache()
			e.Connect(new(frozenPeer))
			e.startFetches(t.Context(), new(sync.WaitGroup), map[holder][]shard.ID{{"other", 1}: {0}, {"frozen", gid}: {0}})
			<-time.After(2 * silentWait)
			if e.pending.has(0) != awaited {
				t.Errorf("a frozen holder in group %d: want awaited = %v", gid, awaited)
			}
		})
	}
}
