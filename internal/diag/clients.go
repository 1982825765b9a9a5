package diag

import (
	"cmp"
	"time"
)

// ClientQuery asks a node about its slow commands or its connections.
type ClientQuery struct {
	OnlyUser bool // leave out those of other users
	User     string
	Count    int
}

// Includes says whether the query asks about a user.
func (q ClientQuery) Includes(user string) bool { return !q.OnlyUser || user == q.User }

// SlowCommand is an entry of a node's slow log.
type SlowCommand struct {
	Time     time.Time `json:"time"`
	Node     string    `json:"node"`
	Client   string    `json:"client"` // its address
	Name     string    `json:"name"`   // as CLIENT SETNAME gave it
	User     string    `json:"user"`
	Command  string    `json:"command"` // abridged; a word that is not plain text is quoted
	Duration int64     `json:"duration_us"`
}

// SlowestFirst orders slow commands.
func SlowestFirst(a, b SlowCommand) int {
	return cmp.Or(cmp.Compare(b.Duration, a.Duration), b.Time.Compare(a.Time))
}

// Rates say how busy a client is. Bytes count both directions.
type Rates struct {
	CommandRate int64 `json:"commands_per_s"`
	ByteRate    int64 `json:"bytes_per_s"`
}

// MostCommandsFirst orders rates.
func MostCommandsFirst(a, b Rates) int {
	return cmp.Or(cmp.Compare(b.CommandRate, a.CommandRate), cmp.Compare(b.ByteRate, a.ByteRate))
}

// MostBytesFirst orders rates.
func MostBytesFirst(a, b Rates) int {
	return cmp.Or(cmp.Compare(b.ByteRate, a.ByteRate), cmp.Compare(b.CommandRate, a.CommandRate))
}

// Client is a connection.
type Client struct {
	Node string `json:"node"`
	ID   int64  `json:"id"` // for CLIENT KILL ID
	Addr string `json:"addr"`
	Name string `json:"name"`
	User string `json:"user"`
	Rates
	Commands    int64  `json:"commands"` // since it connected
	Bytes       int64  `json:"bytes"`
	Memory      int64  `json:"memory_bytes"` // that the node holds for it
	Age         int64  `json:"age_seconds"`
	LastCommand string `json:"last_command"`
}

// Source is all connections of one user from one host.
type Source struct {
	Host        string `json:"host"`
	User        string `json:"user"`
	Connections int    `json:"connections"`
	Rates
}

// Clients are the busiest connections and sources.
type Clients struct {
	List[Client]
	Connections int      `json:"connections"` // listed or not
	Sources     []Source `json:"sources"`
}
