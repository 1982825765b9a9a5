package stream

import (
	"cmp"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/version"
)

// An approximate trim removes whole nodes of Redis's tree, which have these limits by default.
const (
	nodeEntries = 100
	nodeBytes   = 4096
)

// trimStep returns how many entries of the average size such a node would hold.
func (x *stream) trimStep() int64 {
	if x.Stage.Version < version.LargeCollections {
		return nodeEntries
	}
	const saved = 12 // an ID is that much shorter in a node than in a subkey
	return min(max(nodeBytes/max(x.Bytes/x.Len-saved, 1), 1), nodeEntries)
}

// trimOptions are those of XADD and XTRIM.
type trimOptions struct {
	byLen, byID, approximate, limited, noCreate bool

	maxLen, limit int64
	minID         streamID
	policy        policy
}

// parseTrim reads options up to the first other word.
func parseTrim(s *kv.Stage, args [][]byte) (o trimOptions, rest [][]byte) {
	for o.limit = 100 * nodeEntries; len(args) > 0; args = args[1:] {
		switch word := args[0]; {
		case len(args) > 1 && (kv.IsWord(word, "MAXLEN") || kv.IsWord(word, "MINID")):
			if o.byLen || o.byID {
				s.Fail("ERR syntax error, MAXLEN and MINID options at the same time are not compatible")
			}
			if args = args[1:]; len(args) > 1 && (kv.IsWord(args[0], "~") || kv.IsWord(args[0], "=")) {
				o.approximate, args = kv.IsWord(args[0], "~"), args[1:]
			}
			if kv.IsWord(word, "MINID") {
				o.byID, o.minID = true, idArg(s, args[0])
			} else {
				o.byLen, o.maxLen = true, s.AtLeast(args[0], 0, "ERR The MAXLEN argument must be >= 0.")
			}
		case len(args) > 1 && kv.IsWord(word, "LIMIT"):
			args = args[1:]
			o.limited, o.limit = true, s.AtLeast(args[0], 0, "ERR The LIMIT argument must be >= 0.")
		case kv.IsWord(word, "NOMKSTREAM"):
			o.noCreate = true
		case o.policy == "" && policyOf(word) != "":
			o.policy = policyOf(word)
		default:
			return o, args
		}
	}
	return o, nil
}

// trimPolicyOption is the kv.Spec.NewOption of XADD and XTRIM.
func trimPolicyOption(c kv.Command) kv.Option {
	o, _ := parseTrim(c.Parser(), c.Args[1:])
	if o.policy == "" {
		return kv.Option{}
	}
	return kv.Option{Name: string(o.policy), Since: version.TrimPolicies}
}

func checkTrim(s *kv.Stage, o trimOptions, required bool) {
	switch none := !o.byLen && !o.byID; {
	case none && o.limited && o.limit > 0:
		s.Fail("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy")
	case none && required:
		s.Fail("ERR syntax error, XTRIM must be called with a trimming strategy")
	case o.limited && !o.approximate:
		s.Fail("ERR syntax error, LIMIT cannot be used without the special ~ option")
	}
}

func (x *stream) trim(o trimOptions) (n int64) {
	x.Stage.Trims()
	most := x.Len
	if o.approximate {
		most = cmp.Or(o.limit, most)
	}
	if o.byLen {
		n = min(max(x.Len-o.maxLen, 0), most)
	} else if x.first.less(o.minID) {
		x.entries(minID, o.minID.previous(), kv.Left, most, func(streamID, []byte) bool { n++; return true })
	}
	if o.approximate && n < x.Len {
		n -= n % x.trimStep()
	}
	switch {
	case n == 0:
	case o.policy == onlyAcknowledged && x.groups > 0:
		n = x.dropAcknowledged(n, o)
	case o.policy == deleteReferences && x.groups > 0:
		x.dropReferences(x.nth(kv.Left, n))
		x.dropOldest(n)
	default:
		x.dropOldest(n)
	}
	if n > 0 {
		x.Notify(kv.EventXTrim)
	}
	return n
}

// dropReferences acknowledges the entries up to an ID in every group.
func (x *stream) dropReferences(last streamID) {
	groups := x.allGroups()
	for _, g := range groups {
		g.deliveries(x.first, last, nil, func(d delivery) bool {
			if _, exists := x.Get(d.id.sub(streamEntryRow)); exists {
				g.acknowledge(d)
			}
			return true
		})
	}
	groups.save()
}

// dropAcknowledged removes up to n of the oldest entries that no group needs, and counts them.
func (x *stream) dropAcknowledged(n int64, o trimOptions) int64 {
	groups := x.allGroups()
	last := groups.deliveredToAll()
	if o.byID && o.minID.previous().less(last) {
		last = o.minID.previous()
	}
	patience := x.Len
	if o.approximate && x.Stage.Op == opXAdd {
		patience = groups.patience(x.added)
	}
	var leading int64     // entries before the first that must stay, which go as one range
	var others []streamID // those behind it
	var passed int64
	pending := groups.cursors()
	x.entries(minID, last, kv.Left, x.Len, func(id streamID, _ []byte) bool {
		switch {
		case slices.ContainsFunc(pending, func(c *pendingCursor) bool { return c.has(id) }):
			passed++
		case passed > 0:
			x.Stage.Hold(idLen)
			others = append(others, id)
		default:
			leading++
		}
		return leading+int64(len(others)) < n && passed < patience
	})
	maxDeleted := x.maxDeleted // as in Redis, trimming leaves it alone
	before := x.Len
	for _, id := range others {
		x.deleteEntry(id)
	}
	x.maxDeleted = maxDeleted
	x.dropOldest(leading)
	x.finishDeleting(before)
	return before - x.Len
}

func xtrim(s *kv.Stage) kv.Reply {
	o, rest := parseTrim(s, s.Args[1:])
	if len(rest) > 0 || o.noCreate {
		return s.Fail(kv.TextSyntax)
	}
	checkTrim(s, o, true)
	return kv.IntReply(openStream(s, s.Args[0]).trim(o))
}
