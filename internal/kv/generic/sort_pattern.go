package generic

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"

	"shardkv/internal/kv"
	"shardkv/internal/kv/zset"
)

// maxSortItems bounds a result with several GET patterns, which multiply its elements.
const maxSortItems = 1 << 20

var textSortItems = "ERR SORT with several GET patterns gives at most " + strconv.Itoa(maxSortItems) + " items; use LIMIT"

// PatternSort is a SORT whose BY or GET names other keys. Those may be in any shard and are
// known only once the elements are read, so it runs as other commands of one transaction.
type PatternSort struct {
	cmd     kv.Command
	options sortOptions
	exec    func(kv.Command) kv.Reply
	event   kv.Event // of the next command, since STORE takes several
	failure kv.Reply // the first error
}

// AsPatternSort says whether a parsed command is a PatternSort.
func AsPatternSort(c kv.Command) (PatternSort, bool) {
	if c.Op != opSort && c.Op != opSortRO {
		return PatternSort{}, false
	}
	o := readSortOptions(c.Parser())
	c.Once = nil // The caller covers all its parts together.
	return PatternSort{cmd: c, options: o}, o.hasPatterns()
}

// Run returns the reply. It gives exec no write before all reads have succeeded.
func (p PatternSort) Run(exec func(kv.Command) kv.Reply) kv.Reply {
	p.exec = exec
	elements, gets := p.sorted(), p.options.gets
	if gets == nil {
		gets = [][]byte{[]byte("#")}
	}
	if len(gets) > 1 && len(elements)*len(gets) > maxSortItems {
		return kv.ErrorReply(textSortItems)
	}
	items := make([]kv.Reply, len(elements)*len(gets))
	for column, pattern := range gets {
		for row, value := range p.lookup(pattern, elements) {
			items[row*len(gets)+column] = value
		}
	}
	reply := kv.ArrayOf(items...)
	if p.options.store != nil {
		reply = p.store(items)
	} else if reply.Size() > kv.MaxTxReply {
		p.fail(kv.TextTxReplySize)
	}
	if p.failed() {
		return p.failure
	}
	return reply
}

func (p *PatternSort) failed() bool { return p.failure.Kind == kv.Error }

func (p *PatternSort) fail(text string) {
	if !p.failed() {
		p.failure = kv.ErrorReply(text)
	}
}

// call runs a command, unless an earlier one has failed.
func (p *PatternSort) call(name string, args ...[]byte) kv.Reply {
	if p.failed() {
		return kv.Reply{}
	}
	c, err := kv.Parse(append([][]byte{[]byte(name)}, args...))
	if err != nil {
		p.fail(err.Error())
		return kv.Reply{}
	}
	c.DB, c.AllowOOM, c.Event = p.cmd.DB, p.cmd.AllowOOM, p.event
	reply := p.exec(c)
	if reply.Kind == kv.Error && (name != "hget" || string(reply.Data) != kv.TextWrongType) {
		p.failure = reply
	}
	return reply
}

// sorted returns the elements within the LIMIT.
func (p *PatternSort) sorted() (elements []sortElement) {
	o := p.options
	weighted, plain := o.by != nil && !o.unsorted, ""
	switch {
	case weighted || o.unsorted:
		plain = "BY nosort"
	case o.alpha:
		plain = "ALPHA"
	}
	args := append(p.cmd.Args[:1:1], bytes.Fields([]byte(plain))...)
	if !weighted {
		if args = append(args, []byte("LIMIT"), kv.IntText(o.offset), kv.IntText(o.count)); o.descending {
			args = append(args, []byte("DESC"))
		}
	}
	for _, item := range p.call("sort_ro", args...).Items {
		elements = append(elements, sortElement{text: item.Data})
	}
	if weighted {
		p.sortByWeights(elements)
		return o.limit(elements)
	}
	return elements
}

func (p *PatternSort) sortByWeights(elements []sortElement) {
	for i, weight := range p.lookup(p.options.by, elements) {
		e, ok := &elements[i], true
		if weight.Kind == kv.Bulk && p.options.alpha {
			e.weight = append([]byte{}, weight.Data...)
		} else if len(weight.Data) > 0 {
			e.number, _, ok = zset.ParseDouble(bytes.TrimLeft(weight.Data, " \t\n\v\f\r"))
		}
		if !ok {
			p.fail(textSortNumber)
		}
	}
	if !p.options.alpha {
		p.options.sort(elements, compareNumbers)
		return
	}
	for i := range elements { // equal weights keep their order in both directions, as in Redis
		if elements[i].number = float64(i); p.options.descending {
			elements[i].number = -float64(i)
		}
	}
	p.options.sort(elements, compareWeights)
}

// compareWeights puts a missing weight before the empty one.
func compareWeights(a, b sortElement) int {
	present := func(e sortElement) int64 { return kv.FlagReply(e.weight != nil).Int }
	return cmp.Or(cmp.Compare(present(a), present(b)), bytes.Compare(a.weight, b.weight), cmp.Compare(a.number, b.number))
}

// lookup returns a Bulk or a Nil for each element. The element replaces the first star of the
// pattern, and "->" behind that star selects a field of a hash.
func (p *PatternSort) lookup(pattern []byte, elements []sortElement) []kv.Reply {
	values := make([]kv.Reply, len(elements))
	prefix, suffix, starred := bytes.Cut(pattern, []byte("*"))
	if !starred {
		for i := 0; i < len(elements) && string(pattern) == "#"; i++ {
			values[i] = kv.BulkReply(elements[i].text)
		}
		return values
	}
	ofHash, field, _ := bytes.Cut(suffix, []byte("->"))
	if len(field) > 0 {
		suffix = ofHash
	}
	for next := 0; next < len(elements) && !p.failed(); {
		var keys [][]byte
		var rows []int
		for size := 0; next < len(elements) && len(keys) < kv.MaxKeys && size < kv.MaxCommand/2; next++ {
			if text := elements[next].text; len(prefix)+len(text)+len(suffix) <= kv.MaxKey { // no longer key exists
				keys, rows = append(keys, slices.Concat(prefix, text, suffix)), append(rows, next)
				size += len(keys[len(keys)-1])
			}
		}
		for i, value := range p.read(keys, field) {
			if value.Kind == kv.Bulk {
				values[rows[i]] = value
			}
		}
	}
	return values
}

// read returns the strings at keys, or a field of their hashes.
func (p *PatternSort) read(keys [][]byte, field []byte) (values []kv.Reply) {
	switch {
	case len(keys) == 0:
	case len(field) == 0:
		values = p.call("mget", keys...).Items
	case p.call("exists", keys...).Int > 0: // which loads them together
		for _, key := range keys {
			values = append(values, p.call("hget", key, field))
		}
	}
	return values
}

// store replaces the destination with a list, in which a Nil is the empty string.
func (p *PatternSort) store(items []kv.Reply) kv.Reply {
	if len(items) > 0 {
		p.event = kv.Quiet
	}
	p.call("del", p.options.store...)
	p.event = kv.EventSortStore
	for rest := items; len(rest) > 0; p.event = kv.Quiet {
		args := p.options.store[:1:1]
		for size := 0; len(rest) > 0 && size < kv.MaxValue; rest = rest[1:] {
			args, size = append(args, rest[0].Data), size+rest[0].Size()
		}
		p.call("rpush", args...)
	}
	return kv.IntReply(int64(len(items)))
}
