// Package gaps decides when the subscribers of a node may have missed a published message. It is
// pure: time passes in ticks, one for each presence.ObserveEvery in which the node runs.
//
// A publisher's node usually answers PUBLISH after the subscribers' node has the message. Before it
// stops waiting for a node, it sends a Notice that the node is behind. It repeats that at every tick,
// with the channels whose messages it has dropped, until a last notice says that the node has caught up.
//
// Notices also go to a few other nodes, the witnesses, which pass them on. So a node hears of them
// even if its link to the publisher is broken, or the publisher dies. If the notices end while the
// node is behind, the messages that waited for it are taken for lost.
package gaps

import (
	"cmp"
	"maps"
	"slices"
)

// These times are in ticks.
const (
	// Patience is how long a node that is behind waits for the next notice or batch.
	Patience = 10
	// witnessFor outlasts presence.CloseAfter, after which an absent node closes its subscribers itself.
	witnessFor = 30
	// rememberFor outlasts the witnesses, so that an old notice is not taken for news.
	rememberFor = 4 * witnessFor
)

// A Loss names so many channels, of so many bytes each. Beyond that it stands for all.
const (
	maxChannels = 256
	maxName     = 1 << 10
)

// Channel is where a message was published.
type Channel struct {
	Name    string
	Sharded bool
}

// Loss says which channels have lost messages. The zero value is no loss.
type Loss struct {
	Num      uint64 // It rises with each lost message of the publisher's process.
	All      bool
	Channels []Channel
}

// Add notes that a message of a channel is lost.
func (l *Loss) Add(c Channel, num uint64) {
	l.Num = num
	switch {
	case l.All || slices.Contains(l.Channels, c):
	case len(l.Channels) == maxChannels || len(c.Name) > maxName:
		*l = Loss{Num: num, All: true}
	default:
		l.Channels = append(l.Channels, c)
	}
}

// Notice is what a publisher's process says about its messages for one node.
type Notice struct {
	// From and To are node ids. The sender of a call leaves out its own, and that of the receiver.
	From, To string
	Process  uint64
	Num      uint64 // It orders the notices of the process.
	Behind   bool   // Some acknowledged messages may still wait at the publisher.
	Lost     Loss   // It has all losses that the node has not confirmed.
}

// Receiver is the subscribers' side. The zero value has heard nothing.
type Receiver struct {
	publishers map[uint64]*publisher // by process
}

type publisher struct {
	node    string
	num     uint64 // of its newest notice
	lossNum uint64
	behind  bool
	silence int
}

// Take returns what a notice adds to the known losses.
func (r *Receiver) Take(n Notice) Loss {
	if r.publishers == nil {
		r.publishers = map[uint64]*publisher{}
	}
	old := cmp.Or(r.publishers[n.Process], new(publisher))
	if n.Num <= old.num {
		return Loss{}
	}
	r.publishers[n.Process] = &publisher{node: n.From, num: n.Num, lossNum: max(old.lossNum, n.Lost.Num), behind: n.Behind}
	if n.Lost.Num <= old.lossNum {
		return Loss{}
	}
	return n.Lost
}

// Heard notes a batch of messages. It reports whether the node has restarted with messages still waiting.
func (r *Receiver) Heard(node string, process uint64) (lost bool) {
	for id, p := range r.publishers { // The order does not matter.
		if id == process {
			p.silence = 0
		} else if p.node == node && p.behind {
			p.behind = false
			lost = true
		}
	}
	return lost
}

// Tick reports whether a publisher has fallen silent with messages still waiting.
func (r *Receiver) Tick() (lost bool) {
	for id, p := range r.publishers { // The order does not matter.
		p.silence++
		if p.behind && p.silence >= Patience {
			p.behind = false
			lost = true
		}
		if p.silence >= rememberFor {
			delete(r.publishers, id)
		}
	}
	return lost
}

// Begin notes that the node is about to get its first subscriber. What it has heard so far may have
// been meant for an earlier process. A publisher for which it is still behind says so again.
func (r *Receiver) Begin() {
	for _, p := range r.publishers { // The order does not matter.
		p.behind = false
	}
}

// Witness holds the newest notice of each process for each other node. The zero value holds none.
type Witness struct {
	held map[route]*held
}

type route struct {
	process uint64
	to      string
}

type held struct {
	Notice
	age int
}

// Hold keeps a notice until it is passed on, or too old.
func (w *Witness) Hold(n Notice) {
	if w.held == nil {
		w.held = map[route]*held{}
	}
	if old := w.held[route{n.Process, n.To}]; old == nil || old.Num < n.Num {
		w.held[route{n.Process, n.To}] = &held{Notice: n}
	}
}

// Tick returns the notices to pass on.
func (w *Witness) Tick() (send []Notice) {
	maps.DeleteFunc(w.held, func(_ route, h *held) bool { return h.age >= witnessFor })
	for _, h := range w.held {
		h.age++
		send = append(send, h.Notice)
	}
	slices.SortFunc(send, func(a, b Notice) int { return cmp.Or(cmp.Compare(a.Process, b.Process), cmp.Compare(a.To, b.To)) })
	return send
}

// Forget drops the notices for a node that has had no subscriber since it started.
func (w *Witness) Forget(node string) {
	maps.DeleteFunc(w.held, func(r route, _ *held) bool { return r.to == node })
}

// Passed notes that a notice has reached its node.
func (w *Witness) Passed(n Notice) {
	if h := w.held[route{n.Process, n.To}]; h != nil && h.Num == n.Num {
		delete(w.held, route{n.Process, n.To})
	}
}
