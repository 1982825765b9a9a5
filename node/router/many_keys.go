package router

import (
	"iter"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/local/budget"
	"shardkv/node/router/lanes"
	"shardkv/node/router/paging"
)

// sliceBytes bounds the names of the keys of one slice, so that it fits a batch like any other.
const sliceBytes = 256 << 10

// hasManyKeys says whether a command has more keys than a transaction takes, and can do without one.
func hasManyKeys(cmd kv.Command) bool {
	return cmd.Splittable() && !txn.FitsKeys(len(cmd.Args), keyBytes(cmd))
}

// manyKeys executes such a command in slices, each with the time and the memory of a request. So its
// size neither holds up other clients nor adds to that memory. earlier are the pipeline's replies before it.
func (c *Conn) manyKeys(cmd kv.Command, earlier []kv.Reply, opt lanes.Options) kv.Reply {
	if cmd.ValuePerKey() {
		return c.streamValues(cmd, earlier, opt)
	}
	var sum int64
	begun := false
	for slice := range slicesOf(cmd) {
		c.deadline.Progress()
		reply := c.spread(slice, opt)
		switch {
		case reply.Kind == kv.Error && begun && cmd.IsWrite():
			return kv.ErrorReply(kv.TextPartly)
		case reply.Kind == kv.Error:
			return reply
		}
		sum += reply.Int
		begun = true
	}
	return kv.IntReply(sum)
}

// slicesOf yields a command with the next of its keys each time.
func slicesOf(cmd kv.Command) iter.Seq[kv.Command] {
	return func(yield func(kv.Command) bool) {
		for rest := cmd.Args; len(rest) > 0; {
			n := 0
			for size := 0; n < min(len(rest), kv.MaxKeys) && size < sliceBytes; n++ {
				size += len(rest[n])
			}
			cmd.Args = rest[:n:n]
			rest = rest[n:]
			if !yield(cmd) {
				return
			}
		}
	}
}

// streamValues writes the reply to an MGET slice by slice. After the first, a failure can only close the connection.
func (c *Conn) streamValues(cmd kv.Command, earlier []kv.Reply, opt lanes.Options) kv.Reply {
	sink := paging.From(c.deadline.Caller())
	if sink == nil {
		return kv.ErrorOf(txn.ErrTooManyKeys).Reply()
	}
	head := &kv.Reply{Kind: kv.Array}
	write := func(values []kv.Reply) error {
		if head != nil {
			sink.Begin(earlier)
		}
		page := kv.Page{Head: head, Len: int64(len(cmd.Args)), Items: values}
		head = nil
		return sink.Write(page)
	}
	for slice := range slicesOf(cmd) {
		if err := c.readValues(slice, opt, write); err != nil {
			if head == nil {
				sink.Abort()
			}
			return kv.ErrorOf(err).Reply()
		}
	}
	c.deadline.Restart() // for the rest of the pipeline
	return pagedReply
}

// readValues passes the values of an MGET to write: in halves if they are too large for one reply.
func (c *Conn) readValues(cmd kv.Command, opt lanes.Options, write func([]kv.Reply) error) (err error) {
	c.deadline.Restart() // The wait for a slow reader does not count.
	lease := budget.From(c.deadline.Caller())
	held := lease.Held()
	reply := c.unbatched(cmd, opt)
	if reply.Kind != kv.Error {
		err = write(reply.Items)
	}
	lease.Shrink(max(lease.Held()-held, 0))
	half := len(cmd.Args) / 2
	switch {
	case reply.Kind != kv.Error:
		return err
	case half == 0 || !exceedsRequest(reply, lease):
		return reply.Err()
	}
	first, second := cmd, cmd
	first.Args = cmd.Args[:half]
	second.Args = cmd.Args[half:]
	if err := c.readValues(first, opt, write); err != nil {
		return err
	}
	return c.readValues(second, opt, write)
}

// exceedsRequest says whether an error refuses a read for its size.
func exceedsRequest(reply kv.Reply, lease *budget.Lease) bool {
	_, overBudget := lease.Most()
	text := string(reply.Data)
	return kv.IsLimit(reply) || text == textMerged || text == string(overBudget) || text == txn.ErrReadTooLarge.Error()
}
