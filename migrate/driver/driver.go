package driver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/base/failpoint"
	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/migrate/pace"
)

const (
	// maxTasks bounds the tasks under way, maxPerPeer those that need one other
	// group, maxProbes those that need one that has not answered yet or not the
	// last time; so donors that hang do not hold all the places.
	maxTasks   = 16
	maxPerPeer = 6
	maxProbes  = 1
	// maxDrops bounds the calls of donors for drops, which have places of their
	// own. A donor has one at a time: what comes meanwhile goes with the next.
	maxDrops        = 16
	maxDropsPerPeer = 1
	// maxTogether is how many shards a donor is asked for at once. Small ones then
	// share a call and an entry; those that its answer has no room for are free to
	// be pulled beside.
	maxTogether = 64
	// dropTimeout is how long drops wait for pulls that are owed too: those give
	// clients their shards back, and many drops then go together.
	dropTimeout = 500 * time.Millisecond
	// askTimeout is how long one call to a donor, or one proposal, may take; firstTimeout
	// the first call to a donor, since others wait for its place.
	askTimeout   = 10 * time.Second
	firstTimeout = 2 * time.Second
	// firstPause and lastPause bound the pause after a task that failed; earlyPause
	// the one while a donor has yet to take the config, since the next configs of both
	// groups wait for that pull.
	firstPause = 50 * time.Millisecond
	lastPause  = time.Second
	earlyPause = 2 * firstPause
	// DefaultPulls and MaxPulls are how many pulls may copy rows at once. They share
	// one rate, so more of them only make each shard take longer.
	DefaultPulls = 2
	MaxPulls     = maxTasks
	// pipelineDepth times as many may be under way, with those that are finishing. A shard of a
	// few chunks spends most of its move on its last commits, in which the rate would go unused.
	pipelineDepth = 3
	// Auto as Config.Rate: as fast as clients do not feel it.
	Auto = -1
	// lookAgain is how often tasks are derived anew without being woken.
	lookAgain = time.Second
)

// errNewest says that there is no newer config to take.
var errNewest = errors.New("no newer config is known")

// Group is the group whose leader is driven.
type Group interface {
	// Tasks returns what the group owes now.
	Tasks() []migrate.Task
	// Moved returns a channel that is closed when Tasks next change. Taken
	// before looking, it misses nothing.
	Moved() <-chan struct{}
	// The rest proposes one entry each and returns what became of it.
	TakeConfigs(ctx context.Context, configs []shard.Config) (migrate.Outcome, error)
	TakeChunks(ctx context.Context, raw []byte) (migrate.Outcome, error)
	Served(ctx context.Context, lost migrate.Lost) (migrate.Outcome, error)
}

// Configs is the ctrler's history.
type Configs interface {
	// From returns consecutive configs from num on, at most max; none if num is
	// newer than the newest one.
	From(ctx context.Context, num uint64, max int) ([]shard.Config, error)
	// Newer returns a channel that is closed when a newer config becomes known.
	Newer() <-chan struct{}
}

// Donors reaches the groups that shards come from.
type Donors interface {
	// Chunks asks group gid, in that epoch, for the pieces of shards that continue
	// a list, of about maxBytes together, and returns them encoded and decoded: at
	// least one, of some of the shards in the list's order, of which only the last may
	// leave more. The group serves those shards no more, unless a chunk is Live.
	Chunks(ctx context.Context, gid shard.GID, epoch uint64, list []migrate.Place, maxBytes int) (raw []byte, chunks []machine.Chunk, err error)
	// Drop tells the leader of group gid to forget copies of shards.
	Drop(ctx context.Context, gid shard.GID, lost migrate.Lost) (migrate.Outcome, error)
}

// Config says what a Driver works with. The first three are required.
type Config struct {
	Group   Group
	Configs Configs
	Donors  Donors
	// Foreground returns, by where it was counted, how long client commands took
	// since some beginning, wherever a pull from these donors may disturb them.
	// Without it there is no Auto: it means no limit.
	Foreground func(ctx context.Context, donors []shard.GID) map[string]pace.Latencies
	Settings
	// Rate returns the bytes per second of all pulls together, or Auto. 0 or nil: as fast
	// as it goes. It is asked at least once a second.
	Rate    func() int64
	Log     *slog.Logger // default: discard
	Metrics Metrics
}

// Settings bound the pulls of one group.
type Settings struct {
	Pulls int // pulls that copy rows at once, up to MaxPulls; 0 = DefaultPulls
}

// Metrics are optional hooks, called inline.
type Metrics struct {
	Pulled func(bytes int, taken bool) // chunks came; taken: they were accepted
	Paced  func(bytesPerSecond int64)  // Auto allows so much now; 0 = a pause
	// Paused is told how long a shard that has arrived was unserved: from this leader's
	// request for its first frozen chunk until the last one was applied.
	Paused func(time.Duration)
}

// Driver runs the tasks of one leader's term.
type Driver struct {
	cfg    Config
	done   chan ended
	limit  *limiter
	auto   pace.Auto      // adapt's
	pulled atomic.Int64   // bytes that came
	loops  sync.WaitGroup // adapt

	room chan struct{} // more tasks may begin: a silent group has answered, or a pull is finishing

	copying      atomic.Bool // a chunk of a live copy came since pullFrozen last ran
	askingFrozen sync.Map    // the donors that pullFrozen is asking

	mu       sync.Mutex
	progress map[shard.ID]Progress
	answers  map[shard.GID]bool // the group answered when it was last asked
	pulls    map[shard.GID]int  // pulls under way
	rate     int64              // the setting in force; see Config.Rate
	adapting bool
}

// Progress is how far the pull of a shard is, since this leader leads.
type Progress struct {
	From     shard.GID
	Num      uint64
	First    migrate.Cursor // where this leader began
	Bytes    int64          // of keys and values taken
	Rate     int64          // of Bytes, per second, lately
	Again    int64          // bytes that came and were not taken
	Started  time.Time      // when this leader began with the shard
	Last     time.Time      // when it last got on; zero: not yet
	WaitsFor string         // why it does not get on; "" = it does

	queued   time.Time     // since when it has no place to begin; zero: it has one
	frozen   time.Time     // when the first frozen chunk was asked for
	measured time.Duration // what Rate is the average of
}

// New prepares a driver; Run does the work.
func New(c Config) *Driver {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Pulls == 0 {
		c.Pulls = DefaultPulls
	}
	if c.Rate == nil {
		c.Rate = func() int64 { return 0 }
	}
	return &Driver{cfg: c, done: make(chan ended, 2*maxTasks+maxDrops), limit: newLimiter(0), room: make(chan struct{}, 1),
		progress: make(map[shard.ID]Progress), answers: make(map[shard.GID]bool), pulls: make(map[shard.GID]int)}
}

// Run works until ctx ends, which is when this replica leads no more, and
// returns once none of its calls is under way.
func (d *Driver) Run(ctx context.Context) {
	defer d.loops.Wait()
	var wg sync.WaitGroup
	defer wg.Wait()
	r := newRunning()
	newer := d.cfg.Configs.Newer()
	for {
		d.followRate(ctx)
		moved := d.cfg.Group.Moved()
		wait := d.begin(ctx, &r, &wg)
		d.pullFrozen(ctx, &r, &wg)
		select {
		case <-ctx.Done():
			return
		case e := <-d.done:
			r.end(e)
		case <-moved:
		case <-d.room:
		case <-newer:
			newer = d.cfg.Configs.Newer()
			delete(r.retry, key{kind: migrate.NextConfig})
		case <-time.After(wait):
		}
	}
}

// begin starts the tasks that may start now and returns when to look again.
func (d *Driver) begin(ctx context.Context, r *running, wg *sync.WaitGroup) time.Duration {
	tasks, wait, now := d.cfg.Group.Tasks(), lookAgain, time.Now()
	d.prune(tasks)
	held := r.holdDrops(tasks, now)
	owed, kept := make(map[key]bool, len(tasks)), 0
	for i, t := range tasks {
		owed[keyOf(t)] = true
		if r.active[keyOf(t)] {
			continue
		}
		left := r.due(t, held, now)
		if left > 0 && r.keeps(t) && !d.silent(t.Peer) {
			kept++
		}
		if left <= 0 {
			var why error
			if left, why = d.delay(r, t, kept, now); why != nil {
				d.waits(t, why)
			} else if left > 0 {
				d.queues(t, now)
			}
		}
		if left > 0 {
			wait = min(wait, left)
			continue
		}
		j := r.together(tasks[i:], held, now)
		wg.Go(func() { d.done <- ended{job: j, err: d.run(ctx, j)} })
	}
	maps.DeleteFunc(r.retry, func(k key, _ backoff) bool { return !owed[k] })
	return wait
}

// delay returns how long to wait before the task may begin, and why if the peer
// that it needs is the reason. kept: places of pulls that are kept free.
func (d *Driver) delay(r *running, t migrate.Task, kept int, now time.Time) (left time.Duration, why error) {
	most, mostPerPeer := maxTasks, maxTasks
	switch {
	case t.Kind == migrate.Drop:
		most, mostPerPeer = maxDrops, maxDropsPerPeer
	case t.Peer != 0:
		mostPerPeer = maxPerPeer
	}
	if answered, _ := d.hasAnswered(t.Peer); t.Peer != 0 && !answered {
		// One asks for all of its shards, in turns with other such groups.
		mostPerPeer, why, left = maxProbes, r.failing[t.Peer].why, r.failing[t.Peer].until.Sub(now)
	}
	all, peers := r.count(t.Kind == migrate.Drop, t.Peer)
	if all >= most || peers >= mostPerPeer || t.Kind == migrate.Pull && !d.hasRoom(r, t, kept) {
		left = max(left, lookAgain) // the end of another task wakes us
	}
	return left, why
}

// hasRoom says whether Settings.Pulls allows another pull. A copy that is catching up always
// goes on, since it may have given its place to a long one.
func (d *Driver) hasRoom(r *running, t migrate.Task, kept int) bool {
	if t.Cursor.Phase == migrate.CatchUp {
		return true
	}
	copying, finishing := r.pulls(d.silent)
	return copying+kept < d.cfg.Pulls && copying+finishing < pipelineDepth*d.cfg.Pulls
}

// run does a job as far as it goes.
func (d *Driver) run(ctx context.Context, j *job) (err error) {
	switch j.first.Kind {
	case migrate.NextConfig:
		err = d.takeConfigs(ctx, j.first)
	case migrate.Pull:
		err = d.pull(ctx, j)
	case migrate.Drop:
		err = d.drop(ctx, j)
	}
	if err != nil && err != errNewest && ctx.Err() == nil {
		for _, t := range j.tasks {
			d.waits(t, err)
			d.cfg.Log.Debug("task waits", "task", t.Kind, "shard", t.Shard, "peer", t.Peer, "config", t.Num, "reason", err)
		}
	}
	return err
}

func (d *Driver) takeConfigs(ctx context.Context, t migrate.Task) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	configs, err := d.cfg.Configs.From(ctx, t.Num, machine.MaxConfigs)
	if err != nil {
		return err
	}
	if len(configs) == 0 {
		return errNewest
	}
	failpoint.Hit("driver.configs.before")
	out, err := d.cfg.Group.TakeConfigs(ctx, configs)
	failpoint.Hit("driver.configs.after")
	return agreed(out, err)
}

func (d *Driver) drop(ctx context.Context, j *job) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	lost := migrate.Lost{Num: j.first.Num, Epoch: j.first.Epoch}
	for _, t := range j.tasks {
		lost.Shards = append(lost.Shards, t.Shard)
	}
	failpoint.Hit("driver.drop.before")
	out, err := d.cfg.Donors.Drop(ctx, j.first.Peer, lost)
	d.answered(j.first.Peer, err)
	if err := agreed(out, err); err != nil {
		return err
	}
	failpoint.Hit("driver.drop.after")
	out, err = d.cfg.Group.Served(ctx, lost)
	failpoint.Hit("driver.served.after")
	return agreed(out, err)
}

// agreed turns a refusal into an error.
func agreed(out migrate.Outcome, err error) error {
	if err == nil && !out.OK() {
		return fmt.Errorf("refused: %v", out)
	}
	return err
}
