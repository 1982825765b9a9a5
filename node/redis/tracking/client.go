package tracking

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
)

const (
	// MaxUnread bounds the keys in a mailbox, in bytes. Beyond, all keys are invalidated instead.
	MaxUnread = 4 << 20

	queuedBytes = 32 // memory of a key in a mailbox, beside its name
)

// Conn is the connection of a Client. No method may block or call the Client.
type Conn interface {
	// Wake asks for a Drain.
	Wake()
	// Keep takes memory that Charge gives back, or refuses it.
	Keep(bytes int64) error
	// Charge accounts for memory that has grown by so many bytes, or shrunk.
	Charge(bytes int64)
	// CanRead says whether the user may see a key.
	CanRead(key []byte) bool
}

// Client is the tracking of one connection, and the invalidations that wait for it.
// Table.mu guards its fields. Only the connection changes options and origin, and so may read them.
type Client struct {
	table   *Table
	conn    Conn
	waiting atomic.Bool // a mailbox has something

	options *Options       // nil while tracking is off
	origin  uint64         // names its writes; 0 without NOLOOP
	keys    map[string]int // its place among the clients of each
	broken  bool           // the receiver of its redirection has gone
	closed  bool

	// Its own invalidations wait here even if they are redirected, until the replies that they
	// concern have left.
	own, redirected mailbox
}

// Invalidation names keys that are out of date.
type Invalidation struct {
	Keys []string
	All  bool // instead of Keys
}

type mailbox struct {
	Invalidation
	bytes int
}

// NewClient returns a client with tracking off.
func (t *Table) NewClient(conn Conn) *Client { return &Client{table: t, conn: conn} }

// Options returns nil if tracking is off. Only the connection may call it.
func (c *Client) Options() *Options { return c.options }

// Origin returns the kv.Command.Origin of the client's writes. Only the connection may call it.
func (c *Client) Origin() uint64 { return c.origin }

// State is Options for any goroutine, and says whether the redirection is broken.
func (c *Client) State() (options *Options, broken bool) {
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	return c.options, c.broken
}

func (c *Client) wrote(origin uint64) bool { return origin != 0 && origin == c.origin }

// Start turns tracking on, or changes its options. Reads are covered after Table.Wait.
func (c *Client) Start(o Options) error {
	options, err := o.after(c.options)
	if err != nil {
		return err
	}
	if err := c.conn.Keep(options.bytes()); err != nil {
		return err
	}
	c.table.change(func() {
		c.setOptions(options)
		c.table.clients[c] = true
	})
	return nil
}

// Stop turns tracking off.
func (c *Client) Stop() {
	if c.options == nil {
		return
	}
	c.table.change(func() {
		for name := range c.keys {
			c.table.remove(c, name)
		}
		c.setOptions(nil)
		c.take(&c.own)
		delete(c.table.clients, c)
	})
}

func (c *Client) setOptions(o *Options) {
	if c.options != nil {
		for _, p := range c.options.Prefixes {
			c.table.prefixes.remove(p, c)
		}
		c.conn.Charge(-c.options.bytes())
	}
	if c.options, c.origin, c.broken = o, 0, false; o == nil {
		return
	}
	for _, p := range o.Prefixes {
		c.table.prefixes.add(p, c)
	}
	if o.NoLoop {
		c.origin = rand.Uint64() | 1
	}
}

// Close ends all calls of the Conn.
func (c *Client) Close() {
	c.Stop()
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	c.closed = true
	c.take(&c.redirected)
}

// Track registers keys whose reading begins no earlier than since. The connection must not
// Drain until it has written the reply, since clients ignore invalidations of what they lack.
func (c *Client) Track(keys [][]byte, since Time) {
	t := c.table
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, key := range keys {
		certain := t.feed.Covers(key) && max(t.resetAt, t.changedAt[t.bucket(key)]) <= uint64(since)
		switch {
		case certain && !c.options.Broadcast:
			t.add(c, key)
		case !certain && c.options.concern(string(key)):
			c.queue(&c.own, string(key))
		}
	}
}

func (o *Options) concern(key string) bool {
	return !o.Broadcast || slices.ContainsFunc(o.Prefixes, func(p string) bool { return strings.HasPrefix(key, p) })
}

// Pending is what a connection has to write.
type Pending struct {
	Own, Redirected Invalidation
	Broken          bool // invalidations were lost, since their receiver has gone
}

// Waiting says whether Drain may return something.
func (c *Client) Waiting() bool { return c.waiting.Load() }

// Drain empties the mailboxes, and hands on what is redirected.
func (c *Client) Drain() (p Pending) {
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	switch own := c.take(&c.own); {
	case !own.All && len(own.Keys) == 0:
	case c.options.Redirect == nil:
		p.Own = own
	case c.options.Redirect.closed:
		p.Broken, c.broken = true, true
	default:
		to := c.options.Redirect
		for _, name := range own.Keys {
			to.queue(&to.redirected, name)
		}
		if own.All {
			to.queueAll(&to.redirected)
		}
	}
	p.Redirected = c.take(&c.redirected)
	c.waiting.Store(false)
	return p
}

func (c *Client) queue(m *mailbox, name string) {
	switch size := len(name) + queuedBytes; {
	case m.All:
	case m.bytes+size > MaxUnread:
		c.queueAll(m)
	default:
		m.Keys, m.bytes = append(m.Keys, name), m.bytes+size
		c.conn.Charge(int64(size))
		c.wake()
	}
}

func (c *Client) queueAll(m *mailbox) {
	c.take(m)
	m.All = true
	c.wake()
}

func (c *Client) wake() {
	if !c.waiting.Swap(true) {
		c.conn.Wake()
	}
}

func (c *Client) take(m *mailbox) Invalidation {
	taken := *m
	if *m = (mailbox{}); taken.bytes > 0 {
		c.conn.Charge(-int64(taken.bytes))
	}
	return taken.Invalidation
}
