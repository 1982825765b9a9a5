package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"shardkv/node/api"
)

const pollEvery = 200 * time.Millisecond

// waiting is a change that is made but not carried out.
type waiting struct {
	client   *client
	num      uint64       // the config that the change made
	involved []string     // the groups of this config and of the one before
	moves    []api.Moving // what the change moves; the sizes are not known
	leaving  []int64      // groups that must stay out meanwhile
	seen     uint64       // configs up to here are checked for them

	automatic bool // some node has automatic roles, and is drained rather than stopped
}

// errTakenIn means that a later config gives shards to a group that was to leave.
var errTakenIn = errors.New("taken in again")

// wait returns once every shard serves and all groups of the old and the new
// config are done with it, and says what has happened.
func (c *command) wait(ctx context.Context, cl *client, verb string, body api.ChangeRequest, num uint64, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	start := c.now()
	w := &waiting{client: cl, num: num, seen: num}
	if verb == api.Leave {
		w.leaving = body.GIDs
	}
	progress := c.newWaitProgress(changeQuiet)
	defer progress.clear()
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	left := "no node answered since"
	for {
		st, what, err := w.poll(ctx)
		var no *refusal
		switch {
		case errors.Is(err, errTakenIn):
			return err
		case errors.As(err, &no) && no.status < http.StatusInternalServerError && no.status != http.StatusNotFound: // that node may be behind
			return err
		case err != nil && ctx.Err() == nil: // a node that restarts comes back
			left = err.Error()
		case err == nil && what == "":
			progress.clear()
			c.warn(w.forgetUndone(ctx))
			fmt.Fprintln(c.stderr, outcome(w.moves, c.now().Sub(start), verb == api.Leave && !w.automatic))
			return nil
		case err == nil:
			left = what
			progress.show(st, what)
		}
		select {
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.Canceled) {
				return fmt.Errorf("interrupted: config %d is made and its shards go on moving; so far %s", num, left)
			}
			return fmt.Errorf("config %d is made, but not carried out within %v: %s; `shardkv migrations` shows what waits for what", num, timeout, left)
		case <-tick.C:
		}
	}
}

// poll returns the status, and what is left to do ("" = nothing).
func (w *waiting) poll(ctx context.Context) (st api.Status, left string, err error) {
	if w.involved == nil {
		if err = w.learn(ctx); err != nil {
			return st, "", err
		}
	}
	if _, err = w.client.get(ctx, "/v1/status", nil, answerTimeout, &st); err != nil {
		return st, "", err
	}
	for w.seen < st.Config.Num {
		if err := w.checkLater(ctx, w.seen+1); err != nil {
			return st, "", err
		}
		w.seen++
	}
	w.automatic = slices.ContainsFunc(st.Members, func(m api.Member) bool { return m.Auto })
	return st, unsettled(st, w.num, w.involved), nil
}

// learn reads the config of the change and the one before: what moves between
// them, and which groups that involves.
func (w *waiting) learn(ctx context.Context) error {
	before, err := w.config(ctx, w.num-min(w.num, 1))
	if err != nil {
		return err
	}
	after, err := w.config(ctx, w.num)
	if err != nil {
		return err
	}
	for shard := range min(len(before.Shards), len(after.Shards)) {
		if from, to := before.Shards[shard], after.Shards[shard]; from != to {
			w.moves = append(w.moves, api.Moving{Shard: shard, From: from, To: to})
		}
	}
	both := map[string][]string{}
	maps.Copy(both, before.Groups)
	maps.Copy(both, after.Groups)
	w.involved = slices.SortedFunc(maps.Keys(both), func(a, b string) int { return numberOf(a) - numberOf(b) })
	return nil
}

// forgetUndone drops the moves that a later config has taken back, and returns a warning of them.
func (w *waiting) forgetUndone(ctx context.Context) []string {
	if w.seen == w.num {
		return nil
	}
	last, err := w.config(ctx, w.seen)
	if err != nil {
		return nil // the change is carried out either way
	}
	all := len(w.moves)
	w.moves = slices.DeleteFunc(w.moves, func(m api.Moving) bool { return m.Shard < len(last.Shards) && last.Shards[m.Shard] == m.From })
	if len(w.moves) == all {
		return nil
	}
	return []string{fmt.Sprintf("a cancellation or a later change has taken back the move of %s: see `shardkv config`", plural(all-len(w.moves), "shard"))}
}

// outcome says what a change has come to.
func outcome(moves []api.Moving, took time.Duration, mayStop bool) string {
	var from, to []int
	for _, m := range moves {
		if m.From != 0 { // else nobody owned it
			from = append(from, int(m.From))
		}
		to = append(to, int(m.To))
	}
	line := fmt.Sprintf("%s moved%s%s in %.1f s", plural(len(moves), "shard"), ofGroups(" from", from), ofGroups(" to", to), took.Seconds())
	if mayStop {
		line += "; nodes that have no other role may be stopped"
	}
	return line
}

// ofGroups names groups behind a word; "" if there are none.
func ofGroups(word string, gids []int) string {
	slices.Sort(gids)
	gids = slices.Compact(gids)
	switch len(gids) {
	case 0:
		return ""
	case 1:
		return word + " group " + ranges(gids)
	default:
		return word + " groups " + ranges(gids)
	}
}

func numberOf(gid string) int {
	n, _ := strconv.Atoi(gid) // Nodes write only numbers.
	return n
}

// checkLater fails if config num takes in a group that is to leave.
func (w *waiting) checkLater(ctx context.Context, num uint64) error {
	if len(w.leaving) == 0 {
		return nil
	}
	cfg, err := w.config(ctx, num)
	if err != nil {
		return err
	}
	for _, gid := range w.leaving {
		if _, in := cfg.Groups[strconv.FormatInt(gid, 10)]; in {
			return fmt.Errorf("group %d must not be stopped: config %d has %w what config %d let go", gid, num, errTakenIn, w.num)
		}
	}
	return nil
}

func (w *waiting) config(ctx context.Context, num uint64) (cfg api.Config, err error) {
	_, err = w.client.get(ctx, "/v1/config", url.Values{"num": {strconv.FormatUint(num, 10)}}, answerTimeout, &cfg)
	return cfg, err
}

// unsettled says what is left until config num is carried out.
// Only what a group's leader says counts.
func unsettled(st api.Status, num uint64, involved []string) string {
	known := map[string]api.Group{}
	var serving, moving int
	for _, g := range st.Groups {
		known[strconv.FormatUint(uint64(g.GID), 10)] = g
		if g.ConfigNum >= num {
			serving += g.States.Serving
		}
		moving += g.States.Pulling + g.States.GCing
	}
	for _, gid := range involved {
		g, ok := known[gid]
		switch {
		case slices.Contains(st.Retired, uint32(numberOf(gid))):
		case !ok || g.Leader == "":
			return "group " + gid + " has no leader that answers"
		case g.ConfigNum < num:
			return fmt.Sprintf("group %s is at config %d", gid, g.ConfigNum)
		case g.States.BePulling > 0:
			return fmt.Sprintf("group %s still holds %s for others", gid, plural(g.States.BePulling, "shard"))
		}
	}
	switch {
	case moving > 0:
		return plural(moving, "shard") + " on the move"
	case serving < st.Cluster.Shards:
		return fmt.Sprintf("%s not serving", plural(st.Cluster.Shards-serving, "shard"))
	}
	return ""
}
