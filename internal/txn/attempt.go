package txn

import (
	"cmp"
	"errors"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/logtime"
	"shardkv/internal/shard"
	"shardkv/internal/txn/series"
	"shardkv/internal/version"
)

// Cluster is how a coordinator reaches the groups. It sends the items of a list in parallel.
type Cluster interface {
	Keys() shard.Map
	Version() version.Cluster
	// Group returns the group that probably serves a shard.
	Group(shard.ID) shard.GID
	// Query asks each query's Group, or that of its Route, once unless it says Retry.
	// An Answer with a Code is an error. A follower may answer a Scan or what is Local.
	Query([]Query) ([]Answer, error)
	// Send repeats each step until it has a verdict or the time is up. Any error but
	// ErrInDoubt means that the step has not succeeded and never will. A step with a verdict is Answered.
	Send([]Step) []error
}

// Attempt runs one or more bodies in order on what it reads from the groups, and
// commits them together. Call Begin, then Run for each body, then Commit or Validate
// as Logged says, and in any case Finish.
type Attempt struct {
	cluster Cluster
	version version.Cluster
	owner   Owner
	plan    Plan
	err     error // ends the attempt

	keys      map[kv.Key]*key
	used      []*key
	leaders   map[shard.GID]leaderState
	readAhead readAhead
	guard     func(kv.Command) error // of the body at hand
	ahead     int                    // see Ahead
	level     Level                  // of the command at hand
	wall      int64                  // Answer.Wall of the latest load
	offset    logtime.Offset         // Answer.Offset of the first, so that the absolute times of an attempt agree
	opened    int                    // keys whose rows a command has needed
	keyBytes  int
	read      int     // bytes
	assembled int     // bytes of the longest string put together from pages, until a reply takes them over
	spare     int     // bytes taken for commands' copies of what they read, which their writes or replies may use
	work      int     // weight of the data so far
	atomic    bool    // all keys were read at one linearizable point
	lent      int     // weight of the collections that copies refer to
	room      kv.Room // for which memory was taken

	overlay *kv.Overlay // the writes of finished bodies
	grows   bool
	tokens  uint64
	seed    uint32

	declared []kv.Key // those of Begin
	receipts []Receipt
	lease    lease
	holds    holds
	walks    walks
	cleanup  func(Cluster) error
}

// Begin starts an attempt and reads keys ahead.
func Begin(c Cluster, owner Owner, plan Plan, keys []kv.Key) *Attempt {
	a := &Attempt{cluster: c, version: c.Version(), owner: owner, plan: plan, keys: make(map[kv.Key]*key, len(keys)), leaders: map[shard.GID]leaderState{}}
	a.overlay, a.seed = kv.NewOverlay(remote{a}), uint32((owner.Origin+owner.Num)*0x9e3779b97f4a7c15>>32)
	a.declared = keys
	a.awaitIdleKeys()
	a.load(keys, false)
	a.beginWork()
	return a
}

// Err returns the error that has ended the attempt, if any.
func (a *Attempt) Err() error { return a.err }

// Ahead returns, after ErrBehind, a number that changes while the holders of the keys make progress.
func (a *Attempt) Ahead() int { return a.ahead }

func (a *Attempt) fail(err error) { a.err = cmp.Or(a.err, err) }

// Size returns about how many bytes the attempt holds or will copy.
func (a *Attempt) Size() int { return a.read + a.Written() }

// Written returns about how many bytes of keys and writes a Commit sends.
func (a *Attempt) Written() int { return a.keyBytes + a.overlay.Size() + a.lent }

// Used returns the keys that the bodies have asked for, which a retry should read ahead.
func (a *Attempt) Used() []kv.Key {
	keys := make([]kv.Key, len(a.used))
	for i, k := range a.used {
		keys[i] = k.op.Key
	}
	return keys
}

// UsedOnlyDeclared says whether the bodies have kept to the keys of Begin.
func (a *Attempt) UsedOnlyDeclared() bool {
	undeclared := func(k *key) bool { return !slices.Contains(a.declared, k.op.Key) }
	return !a.Walked() && !slices.ContainsFunc(a.used, undeclared)
}

// Result is the outcome of a body. It counts only if the attempt succeeds.
type Result struct {
	Reply   kv.Reply
	Err     error // the body's writes were discarded
	Wrote   bool
	Lookups kv.Lookups
}

// Run runs a body on top of the earlier ones. If a watch has changed, the reply is a
// NilArray instead.
func (a *Attempt) Run(watches []Watch, body func(*Tx) (kv.Reply, error)) Result {
	tx := &Tx{a: a, overlay: kv.NewOverlay(a.overlay), firstLoad: a.plan.Loads}
	for _, w := range watches {
		if !tx.unchanged(w) {
			return Result{Reply: kv.Reply{Kind: kv.NilArray}}
		}
	}
	a.guard = nil
	reply, err := body(tx)
	if err = cmp.Or(a.err, tx.err, err); err != nil {
		return Result{Err: err}
	}
	writes := tx.overlay.Writes()
	for _, w := range writes {
		k := a.use(kv.Key{DB: w.DB, Name: string(w.Key)})
		k.token, k.op.Watch = Token{}, Token{}
	}
	a.overlay.Apply(writes)
	a.advance(tx.overlay.Size())
	a.grows = a.grows || tx.grows
	return Result{Reply: reply, Wrote: len(writes) > 0, Lookups: tx.lookups}
}

// Tx is the view of one body.
type Tx struct {
	a       *Attempt
	overlay *kv.Overlay
	grows   bool
	lookups kv.Lookups
	err     error
	args    int // of its longest command
	writes  int // commands that have written
	rows    int // that its commands have written
	counted int // of those, as progress
	memory  int // taken for the writes

	confined []shard.ID // that it may write to; nil for all

	lastOp   kv.Op    // of its last command
	lastKeys []kv.Key // likewise

	series    series.Finder
	firstLoad int // Plan.Loads when the body began
}

// Guard has check called before each further command of the body. A Refusal ends the body,
// and any other error the attempt.
func (tx *Tx) Guard(check func(kv.Command) error) { tx.a.guard = check }

func (tx *Tx) check(cmd kv.Command) {
	if tx.a.guard == nil {
		return
	}
	err := tx.a.guard(cmd)
	if _, refused := errors.AsType[Refusal](err); refused {
		tx.err = cmp.Or(tx.err, err)
	} else {
		tx.a.fail(err)
	}
}

// Exec runs a command. After an error the body's writes are lost.
func (tx *Tx) Exec(cmd kv.Command) (kv.Reply, error) {
	if cmd.Once != nil {
		return tx.execOnce(cmd)
	}
	a := tx.a
	tx.check(cmd)
	tx.takeAhead(cmd)
	if err := cmp.Or(a.err, tx.err); err != nil {
		return kv.Reply{}, err
	}
	_, packed := cmd.Packed() // an item counts like a field and its value
	if more := len(cmd.Args) + 2*packed - tx.args; more > 0 {
		tx.args += more
		a.advance(more * rowWeight)
	}
	a.advance(commandWeight)
	keys := cmd.AllKeys()
	tx.readAhead(keys)
	a.load(keys, cmd.ValuePerKey())
	for _, name := range keys {
		clocks := kv.Clocks{Log: a.offset.ToWall(a.use(name).now), Wall: a.wall}
		if clocks.Refuses(cmd) {
			return clocks.Refusal(), a.err
		}
	}
	a.level = Content
	if cmd.Splittable() && !cmd.ValuePerKey() { // these only count keys
		a.level = Existence
	}
	a.seed++
	cmd.Seed = a.seed
	reply, writes := tx.exec(cmd)
	a.observeListedFields(cmd, keys)
	tx.lastOp, tx.lastKeys = cmd.Op, keys
	tx.Expect(reply)
	if kv.IsLimit(reply) {
		tx.err = Refusal(reply.Data)
	}
	tx.overlay.Apply(writes)
	tx.noteWrites(writes)
	tx.grows = tx.grows || len(writes) > 0 && cmd.Grows()
	if err := checkSize(tx.overlay.Size()); err != nil {
		tx.err = err
	} else {
		tx.takeForWrites(writes)
	}
	return reply, cmp.Or(a.err, tx.err)
}

// Now returns the time of the hosts' clocks, in ms, by which a key that a command has used expires.
func (tx *Tx) Now(name kv.Key) int64 { return tx.a.offset.ToWall(tx.a.use(name).now) }

// execOnce reads and writes the record by commands of its own, so that the other keys are loaded
// and validated as without it.
func (tx *Tx) execOnce(cmd kv.Command) (kv.Reply, error) {
	once := cmd.Once
	cmd.Once = nil
	onRecord := func(access kv.Command) kv.Reply {
		op, keys := tx.lastOp, tx.lastKeys // KeepReply goes by those of cmd.
		reply, _ := tx.Exec(access)
		tx.lastOp, tx.lastKeys = op, keys
		return reply
	}
	tx.lastKeys = nil
	reply, _ := once.Run(onRecord, func() (kv.Reply, bool) {
		reply, _ := tx.Exec(cmd)
		return reply, false
	})
	return reply, cmp.Or(tx.a.err, tx.err)
}

// Inspect calls fn with a key's header and a view of its rows, unless the key is missing.
func (tx *Tx) Inspect(name kv.Key, fn func(kv.View, kv.Value)) (err error) {
	a := tx.a
	defer func() { err = cmp.Or(a.err, tx.err) }()
	defer recoverInterrupt()
	a.load([]kv.Key{name}, true)
	a.level = Content
	if header, found := tx.overlay.Get(name.DB, []byte(name.Name)); found && a.err == nil && !kv.Expired(header, a.use(name).now) {
		fn(tx.overlay, header)
	}
	return nil
}

// interrupt unwinds a command whose read has failed. Handlers trust that elements match
// their header, so they must not go on with some missing.
type interrupt struct{}

func recoverInterrupt() {
	if p := recover(); p != nil && p != (interrupt{}) {
		panic(p)
	}
}
