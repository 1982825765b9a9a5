package machine_test

import (
	"fmt"
	"strings"

	"github.com/cockroachdb/datadriven"

	"shardkv/group/machine"
	"shardkv/internal/cache"
	"shardkv/internal/settings"
	"shardkv/internal/version"
)

func (w *world) upgrade(d *datadriven.TestData) string {
	return w.group(d).step(machine.EncodeUpgrade(0, version.Cluster(num(w, d, "to", 0)))).Outcome.String()
}

func (w *world) barrier(d *datadriven.TestData) string {
	return w.group(d).step(machine.EncodeBarrier(0, 1, d.HasArg("raise"))).Outcome.String()
}

// caches logs the settings with a number, in which database 0 is a cache if it has a size.
func (w *world) caches(d *datadriven.TestData) string {
	c := settings.Cache{Size: num(w, d, "size", int64(0)), Volatile: d.HasArg("volatile")}
	w.group(d).step(machine.EncodeCaches(0, settings.Caches{}.With(c, num(w, d, "num", int64(1)))))
	return w.usage(d)
}

// evict proposes the keys of its body.
func (w *world) evict(d *datadriven.TestData) string {
	var keys []cache.Victim
	for _, word := range strings.Fields(d.Input) {
		keys = append(keys, cache.Victim{Key: key(word)})
	}
	res := w.group(d).step(machine.EncodeEvict(0, 0, 0, keys))
	return fmt.Sprintf("evicted %d; %s", res.Keys, w.usage(d))
}

func (w *world) usage(d *datadriven.TestData) string {
	u := w.group(d).machine.Publish().Cache(0)
	if u.Allowance == 0 {
		return "no cache"
	}
	return fmt.Sprintf("%d keys with %d of %d bytes, %d evicted, exact=%v", u.Keys, u.Bytes, u.Allowance, u.Evicted, u.Exact)
}
