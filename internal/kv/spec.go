package kv

import (
	"iter"

	"shardkv/internal/version"
)

// Spec is a row of the command table. Commands that a node answers by itself
// have only the fields up to Doc.
type Spec struct {
	Name    string // lower case
	Arity   int    // words, the name included; negative = at least so many
	Flags   Flags
	Keys    KeyRange
	Version version.Cluster // the first that has the command
	Doc     Doc

	Subcommands map[string]int // their arities, if a command on data has any

	Op   Op
	exec handler
	Run  func(*Stage) Reply // instead of exec and check, for a command on collections

	// The rest is optional.
	Event  Event                                // of each key that it changes, unless the handler says otherwise
	value  int                                  // index in Args of a value, which MaxString limits
	check  func(Command) string                 // refuses what no data could accept; see ReadCommand
	Reads  func(Command) bool                   // this form of a write command only reads
	Alone  func(Command) bool                   // see Command.Alone
	Weight func(Command) int                    // bytes written beside the arguments
	merge  func(Command, []Part, []Reply) Reply // joins the shards' replies; nil = cannot be split

	// RowsPerArg, if set, is about how many rows each argument may write; see Command.ManyRows.
	RowsPerArg int

	Translate func(*Stage) [][]byte // gives Parse the arguments that replace the client's

	FindKeys func(Command) [][]byte      // finds all keys, where Keys cannot describe them
	OtherDB  func(*Stage) uint8          // a second database of the last key
	Timeout  func(Command) (int64, bool) // see Command.Timeout
	Waits    Wait                        // of a pop, and of a command with a Timeout

	// Search returns a read whose reply is Nil only if the write would change nothing and answer 0.
	Search func(Command) Command

	// ExpiresAt returns the absolute expiry that the arguments name, or 0; see Clocks.
	ExpiresAt func(*Stage) int64

	// GetsSeparate, for a write that returns a value and changes only its expiry, says whether the
	// two are stored apart; see Command.GetsSeparate.
	GetsSeparate func(*Stage) bool

	// NewOption names an option in the arguments that is newer than the command, or returns the zero value.
	// An older node may forward a read with it, whose handler must therefore check the version too.
	NewOption func(Command) Option
}

// Option is an option of a command, with the first cluster version that has it.
type Option struct {
	Name  string
	Since version.Cluster
}

// Wait says what a command waits or polls for.
type Wait struct {
	Type    Type // of the collections that can give it a reply
	Sources int  // how many of its first keys those are; 0 = all
	Counted bool // its arguments may end with COUNT n
}

// Doc is what COMMAND and the reference say of a command. It decides nothing.
type Doc struct {
	Group   string // as Redis groups its commands
	Since   string // the first release of Redis that had it
	Syntax  string // of the arguments
	Summary string
}

// KeyRange gives the positions of a command's keys, the name being at 0. A negative
// Last counts from the end. The zero value means no keys.
type KeyRange struct{ First, Last, Step int }

// Flags are the properties of a command.
type Flags uint32

// The flags that Redis has, in the order in which COMMAND lists them, then our own.
const (
	FlagWrite Flags = 1 << iota // goes through the log
	FlagReadOnly
	FlagDenyOOM // may add data: refused while disk space is short
	FlagAdmin
	FlagPubSub
	FlagNoScript
	FlagBlocking
	FlagLoading
	FlagStale
	FlagFast
	FlagNoAuth // allowed before AUTH
	FlagMovableKeys
	FlagAllowBusy

	FlagEndsMulti   // executed inside MULTI
	FlagValuePerKey // see Command.ValuePerKey
	FlagWakes       // may give a blocked client something to take
	FlagPages       // a read whose reply can be had in Pages
	FlagIdleTimes   // needs Command.Leader, since the log time stands while nothing is written
	FlagKeepsSource // a write that only reads its first key
	FlagInternal    // clients cannot send it
)

var flagNames = []string{
	"write", "readonly", "denyoom", "admin", "pubsub", "noscript", "blocking", "loading", "stale", "fast", "no_auth", "movablekeys", "allow_busy",
}

// Has says whether a flag is set.
func (f Flags) Has(flag Flags) bool { return f&flag != 0 }

// Names returns the flags that Redis has, by its names.
func (f Flags) Names() (names []string) {
	for i, name := range flagNames {
		if f.Has(1 << i) {
			names = append(names, name)
		}
	}
	return names
}

// The table's indexes. Handlers read them, so they are filled in init.
var (
	specs  [256]Spec // zero for an unknown op
	byName = make(map[string]Op)
)

func init() {
	Register(table)
	register(loadSpec)
	register(upkeepSpec)
	Register(standbySpecs())
	register(flushSpec(OpFlushDB, "flushdb"))
	register(flushSpec(OpFlushAll, "flushall"))
}

// Register adds commands, during initialization.
func Register(rows []Spec) {
	for _, s := range rows {
		register(s)
		if !s.Flags.Has(FlagInternal) {
			byName[s.Name] = s.Op
		}
	}
}

func register(s Spec) {
	switch {
	case s.Op == 0 || s.Op == selectDB || s.Op == largePrefix || s.Op == originPrefix || s.Op == noTouchPrefix || s.Version == 0 || s.Version > version.Latest:
		panic("kv: " + s.Name + " needs an op and a cluster version")
	case specs[s.Op].Name != "":
		panic("kv: " + s.Name + " has the op of " + specs[s.Op].Name)
	case s.Timeout != nil && s.Waits == Wait{}:
		panic("kv: " + s.Name + " has a Timeout and needs Waits")
	}
	if s.FindKeys != nil {
		s.Flags |= FlagMovableKeys
	}
	if s.Timeout != nil {
		s.Flags |= FlagBlocking
	}
	specs[s.Op] = s
}

// Specs yields the commands on data that clients can send.
func Specs() iter.Seq[Spec] {
	return func(yield func(Spec) bool) {
		for op := range OpLoad {
			if _, named := byName[specs[op].Name]; named && !yield(specs[op]) {
				return
			}
		}
	}
}

// maxName is at least the length of the longest command name.
const maxName = 24

// Lookup finds a command's name, in any case, among names in lower case. It
// allocates nothing.
func Lookup[T any](index map[string]T, name []byte) (found T) {
	var low [maxName]byte
	if len(name) > len(low) {
		return found
	}
	for i, c := range name {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		low[i] = c
	}
	return index[string(low[:len(name)])]
}

// Spec returns the row of an op, which is empty for an unknown one.
func (o Op) Spec() *Spec { return &specs[o] }

// Takes says whether the arity allows n words, the name included.
func (s *Spec) Takes(n int) bool { return n == s.Arity || s.Arity < 0 && n >= -s.Arity }

// CheckSubcommand says whether args, the name first, name a known subcommand and fit its
// arity. Both hold if there is no subcommand. MULTI and scripts treat either mistake as
// they do for a command, unlike a bad option.
func (s *Spec) CheckSubcommand(args [][]byte) (known, fits bool) {
	if s.Subcommands == nil || len(args) < 2 {
		return true, true
	}
	sub := Spec{Arity: Lookup(s.Subcommands, args[1])}
	return sub.Arity != 0, sub.Takes(len(args))
}

// OnCollections says whether the handler can work on collections, so that its cost and its
// reply may be large however short the command is.
func (s *Spec) OnCollections() bool { return s.Run != nil }

// fits says whether a command on data may have n arguments.
func (s *Spec) fits(n int) bool {
	return s.Takes(n+1) && (s.Keys.Step <= 1 || n%s.Keys.Step == 0)
}

func (s *Spec) maxArgs() int {
	if s.Run != nil {
		return MaxArgs
	}
	return maxStringArgs
}

// keyArgs returns arguments of which the first and then every step-th is a key.
func (c Command) keyArgs() (args [][]byte, step int) {
	if pairs := c.pairs(); pairs != nil {
		return pairs, 2
	}
	if keys := c.Op.Spec().FindKeys; keys != nil {
		return keys(c), 1
	}
	first, end, step := c.keyRange()
	return c.Args[first:end], step
}

// keyRange returns where the keys are in c.Args: from first to before end.
func (c Command) keyRange() (first, end, step int) {
	k := c.Op.Spec().Keys
	if end = k.Last; end < 0 {
		end += len(c.Args) + 1
	}
	end = min(end, len(c.Args))
	return min(max(k.First-1, 0), end), end, max(k.Step, 1)
}
