package backups

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/base/glob"
	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/version"
	"shardkv/node/api"
)

const (
	// A node that starts asks the others about a restore so often, until one answers.
	startTries = 600
	startPause = 100 * time.Millisecond

	patternSeparator = "\x00" // A command line cannot contain it.
)

// guard keeps clients' writes out of an unfinished restore. The nodes are told when it begins.
// Only the marker says that it has ended, so a node that misses that news opens all the same.
type guard struct {
	marker   kv.Key
	restored glob.Filter
	failedAt atomic.Pointer[time.Time] // the last read of the marker that got no answer
}

// setGuard follows a change of the history. historyFile.mu is held.
func (s *Service) setGuard() {
	known := s.history.known
	if !known.Guarded {
		s.guard.Store(nil)
		return
	}
	g := &guard{marker: kv.Key{DB: backup.MarkerDB, Name: backup.MarkerPrefix + known.Restore}}
	if known.Excluded != "" {
		g.restored.Exclude = strings.Split(known.Excluded, patternSeparator)
	}
	s.guard.Store(g)
}

// Restoring returns the marker of an unfinished restore that bars a client's write, or nil.
// The zero command stands for a write that names no keys.
func (s *Service) Restoring(cmd kv.Command) *kv.Key {
	g := s.guard.Load()
	if g == nil || len(cmd.Args) > 0 && !slices.ContainsFunc(cmd.AllKeys(), g.covers) {
		return nil
	}
	if failed := g.failedAt.Load(); failed != nil && time.Since(*failed) < markerTimeout {
		return &g.marker // A pipeline waits once, and not for each of its writes.
	}
	id, err := s.checkRestore(context.Background())
	if err != nil {
		g.failedAt.Store(new(time.Now()))
	}
	if id == "" {
		return nil
	}
	return &g.marker
}

// covers leaves out the marker, so that a client can give up the restore by deleting it.
func (g *guard) covers(key kv.Key) bool {
	name := []byte(key.Name)
	return !backup.IsMarker(key.DB, name) && g.restored.Keeps(name)
}

// announceRestore fails unless all nodes that are up have heard of the restore.
func (s *Service) announceRestore(ctx context.Context, req backup.MarkerRequest) error {
	news := history{Restore: req.Backup}
	if s.cfg.Net.Version() >= version.GuardedRestores {
		news.Guarded = true
		news.Excluded = joinPatterns(req.Exclude)
	}
	nodes := s.answering()
	if told := s.tell(ctx, nodes, news); news.Guarded && len(told) < len(nodes) {
		return api.Unavailable("a node has not confirmed that it refuses writes during the restore: see `shardkv status`")
	}
	return nil
}

func joinPatterns(patterns []string) string {
	return strings.Join(slices.Sorted(slices.Values(patterns)), patternSeparator)
}

// checkSameExclusions keeps a second run from changing which keys belong to the clients.
func (s *Service) checkSameExclusions(req backup.MarkerRequest) error {
	known := s.known()
	if !known.Guarded || known.Restore != req.Backup || known.Excluded == joinPatterns(req.Exclude) {
		return nil
	}
	flags := "no --exclude"
	if known.Excluded != "" {
		flags = "--exclude '" + strings.ReplaceAll(known.Excluded, patternSeparator, "' --exclude '") + "'"
	}
	return api.Refused("the unfinished restore of this backup has other exclusions, and nothing was changed: go on with %s", flags)
}

// CatchUp learns of a restore that has begun while this node was away.
func (s *Service) CatchUp(ctx context.Context) {
	for range startTries {
		if s.catchUp(ctx) || !wake.Sleep(ctx, startPause) {
			return
		}
	}
}
