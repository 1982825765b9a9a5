// Package clients holds what other goroutines may know of a connection: its user, name,
// protocol, subscriptions and whether it is blocked. Only the connection changes these.
package clients

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/kv"
	"shardkv/node/access/acl"
	"shardkv/node/messaging/pubsub"
	"shardkv/node/redis/clientio"
	"shardkv/node/redis/tracking"
)

// MaxName bounds the values of CLIENT SETNAME and SETINFO, in bytes.
const MaxName = 256

// Why a blocked client stops waiting.
var (
	ErrUnblocked = errors.New("UNBLOCKED client unblocked via CLIENT UNBLOCK")
	ErrEnded     = errors.New("the connection ends")
	ErrMoved     = errors.New("the node leaves")
)

// BadName refuses a name that is not Printable.
var BadName = kv.ErrorReply("ERR Client names cannot contain spaces, newlines or special characters.")

// Client is one connection.
type Client struct {
	ID   int64
	Born time.Time
	IO   *clientio.Conn

	AtSentinelPort bool

	Login      atomic.Pointer[acl.Login] // nil before AUTH
	Last       atomic.Pointer[string]    // name of the last command
	Commands   atomic.Int64              // so far
	Monitoring atomic.Bool
	RESP3      atomic.Bool
	NoTouch    atomic.Bool
	Writing    atomic.Bool                             // it has begun a write, and may not have all replies of that request yet
	Blocked    atomic.Pointer[context.CancelCauseFunc] // ends the wait
	Subscriber atomic.Pointer[pubsub.Subscriber]
	Tracker    atomic.Pointer[tracking.Client] // nil until the connection is served
	FirstMoved atomic.Pointer[time.Time]       // when a node that leaves first sent it -MOVED
	HangUp     atomic.Pointer[func()]          // ends its commands on data; nil before the first, and while a subscriber runs none

	// Only the connection uses these, to recognize a client that polls Sentinel.
	AskedMaster bool // since its last SENTINEL SENTINELS
	HasPolled   bool

	db     atomic.Uint32
	label  atomic.Pointer[Label]
	active atomic.Int64 // a time.Duration since Born
}

// Label is what a client says of itself.
type Label struct{ Name, LibName, LibVersion string }

func newClient(id int64, pool *clientio.Pool, n net.Conn) *Client {
	c := &Client{ID: id, Born: time.Now()}
	c.IO = pool.NewConn(n, func() { c.Unblock(ErrEnded) })
	c.label.Store(&Label{})
	return c
}

// StandIn returns a client without a connection, which stands for one at another node.
func StandIn(user *acl.User) *Client {
	c := new(Client)
	c.Login.Store(acl.LoginAs(user))
	c.Tracker.Store(untracked)
	c.label.Store(&Label{})
	return c
}

var untracked = new(tracking.Client)

// User returns the client's present rights.
func (c *Client) User() *acl.User {
	user := c.Login.Load().User()
	if c.AtSentinelPort {
		return user.AtSentinelPort()
	}
	return user
}

// IP returns the address that the client connects from. It is zero unless the connection is TCP.
func (c *Client) IP() netip.Addr {
	addr, _ := c.IO.RemoteAddr().(*net.TCPAddr)
	return addr.AddrPort().Addr().Unmap()
}

// DB returns the selected database.
func (c *Client) DB() uint8 { return uint8(c.db.Load()) }

// SetDB selects a database.
func (c *Client) SetDB(db uint8) { c.db.Store(uint32(db)) }

// Protocol returns the version of RESP that the client speaks.
func (c *Client) Protocol() int {
	if c.RESP3.Load() {
		return 3
	}
	return 2
}

// Label returns what the client has said of itself.
func (c *Client) Label() Label { return *c.label.Load() }

// Relabel changes that.
func (c *Client) Relabel(change func(*Label)) {
	l := c.Label()
	change(&l)
	c.label.Store(&l)
}

// IsNodeRedis says whether the client has named that library.
func (c *Client) IsNodeRedis() bool { return strings.HasPrefix(c.Label().LibName, "node-redis") }

// Printable says that a name can stand in CLIENT LIST.
func Printable(name []byte) bool {
	return len(name) <= MaxName && !slices.ContainsFunc(name, func(b byte) bool { return b < '!' || b > '~' })
}

// Touch notes that a command begins, and returns the time. It reads one clock, time.Now two.
func (c *Client) Touch() time.Time {
	age := time.Since(c.Born)
	c.active.Store(int64(age))
	return c.Born.Add(age)
}

// Idle returns the time since Touch.
func (c *Client) Idle() time.Duration { return time.Since(c.Born) - time.Duration(c.active.Load()) }

// Unblock ends the wait of a blocked client, and says whether it was one. A nil cause
// acts as a timeout.
func (c *Client) Unblock(cause error) bool {
	unblock := c.Blocked.Load()
	if unblock != nil {
		(*unblock)(cause)
	}
	return unblock != nil
}

// Subscriptions counts those of some kinds.
func (c *Client) Subscriptions(kinds ...pubsub.Kind) (n int) {
	if s := c.Subscriber.Load(); s != nil {
		for _, k := range kinds {
			n += s.Count(k)
		}
	}
	return n
}

// Subscribed says whether the client has any subscription.
func (c *Client) Subscribed() bool {
	return c.Subscriptions(pubsub.Channel, pubsub.Pattern, pubsub.ShardChannel) > 0
}

// HasForbiddenSubscription says whether the client has one that its user could no longer make.
func (c *Client) HasForbiddenSubscription() bool {
	user, s := c.User(), c.Subscriber.Load()
	if s == nil || user.AllChannels() {
		return false
	}
	for _, channel := range slices.Concat(s.Names(pubsub.Channel), s.Names(pubsub.ShardChannel)) {
		if !user.CanSubscribe([]byte(channel)) {
			return true
		}
	}
	return slices.ContainsFunc(s.Names(pubsub.Pattern), func(pattern string) bool { return !user.CanSubscribePattern(pattern) })
}

// Registry holds the clients of a node. Its zero value is empty.
type Registry struct {
	Limit    atomic.Int64 // of clients at once
	Admitted atomic.Int64 // so far
	Blocked  atomic.Int64 // clients that wait for data

	idle  idleCheck
	holds atomic.Value // a []*Hold, replaced under mu; atomic.Pointer would be compiled again in each importer

	mu   sync.Mutex
	base int64 // of the IDs
	byID map[int64]*Client
}

// ScatterIDs makes the IDs count up from a random number, so that they differ from those of other
// nodes and of earlier runs without any agreement. They still fit a float64.
func (r *Registry) ScatterIDs() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.base = rand.Int64N(1 << 52)
}

// Add returns the client of a socket, or nil at the limit.
func (r *Registry) Add(pool *clientio.Pool, n net.Conn, atSentinelPort bool) *Client {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.byID) >= int(r.Limit.Load()) {
		return nil
	}
	if r.byID == nil {
		r.byID = make(map[int64]*Client)
	}
	c := newClient(r.base+r.Admitted.Add(1), pool, n)
	c.AtSentinelPort = atSentinelPort
	r.byID[c.ID] = c
	return c
}

// Remove forgets a client.
func (r *Registry) Remove(c *Client) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byID, c.ID)
}

// Find returns the client with an ID, or nil.
func (r *Registry) Find(id int64) *Client {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byID[id]
}

// Len returns the number of clients.
func (r *Registry) Len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.byID)
}

// All returns the clients, the oldest first.
func (r *Registry) All() []*Client {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.SortedFunc(maps.Values(r.byID), func(a, b *Client) int { return cmp.Compare(a.ID, b.ID) })
}
