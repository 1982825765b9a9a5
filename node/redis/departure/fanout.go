package departure

import (
	"fmt"
	"maps"
	"net/netip"
	"time"
)

const (
	maxFanOuts = 256 // programs; beyond, random ones are forgotten
	warnFor    = time.Hour
)

// fanOut is a program's last command of those that cluster clients send to every master.
type fanOut struct {
	from netip.Addr
	at   time.Time
}

// NoteFanOut records such a command of any program, since the news that it has read the map may come later.
func (r *Readers) NoteFanOut(p Program, from netip.Addr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.fanOuts, p)
	for old := range r.fanOuts {
		if len(r.fanOuts) < maxFanOuts {
			break
		}
		delete(r.fanOuts, old)
	}
	r.fanOuts[p] = fanOut{from, time.Now()}
}

// Warnings names a reader of the slot map that has lately sent this node such a command.
func (r *Readers) Warnings(node string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.fanOuts, func(_ Program, f fanOut) bool { return time.Since(f.at) > warnFor })
	var lowest netip.Addr // so that the text stays the same
	for p, f := range r.fanOuts {
		if r.known[p] && (!lowest.IsValid() || f.from.Less(lowest)) {
			lowest = f.from
		}
	}
	if !lowest.IsValid() {
		return nil
	}
	return []string{fmt.Sprintf("a cluster client at %s sends %s commands such as DBSIZE, KEYS or SCAN, and may get each key several times: "+
		"set client.strict_cluster = true", lowest, node)}
}
