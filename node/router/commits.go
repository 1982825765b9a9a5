package router

import (
	"context"
	"slices"

	"shardkv/internal/kv"
	"shardkv/node/router/commits"
	"shardkv/node/router/coordinator"
)

// sampleCommands offers the sampler the commands that one client commits together.
func (r *Router) sampleCommands(cmds []kv.Command) {
	if !slices.ContainsFunc(cmds, kv.Command.IsWrite) {
		return
	}
	if commit := r.cfg.Commits.Begin(r.keys()); commit != nil {
		for _, cmd := range cmds {
			addKeys(commit, cmd)
		}
		commit.End()
	}
}

// sampleRequest offers the sampler a transaction that is about to run. Unless it returns nil,
// the caller ends the commit afterwards.
func (r *Router) sampleRequest(req *coordinator.Request) *commits.Commit {
	if req.ReadOnly {
		return nil
	}
	commit := r.cfg.Commits.Begin(r.keys())
	if commit == nil {
		return nil
	}
	for _, key := range req.Keys {
		commit.Add([]byte(key.Name))
	}
	for _, w := range req.Watches {
		commit.Add([]byte(w.Key.Name))
	}
	guard := req.Guard
	req.Guard = func(ctx context.Context, cmd kv.Command) error {
		addKeys(commit, cmd) // A script may use keys that it has not declared.
		if guard == nil {
			return nil
		}
		return guard(ctx, cmd)
	}
	return commit
}

func addKeys(commit *commits.Commit, cmd kv.Command) {
	for _, key := range cmd.Keys() {
		commit.Add(key)
	}
}
