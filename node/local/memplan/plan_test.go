package memplan

import (
	"strings"
	"testing"

	"shardkv/node/config"
	"shardkv/node/local/budget"
)

const gib = 1 << 30

func planOf(stated config.Memory, replicas int) Plan {
	return New(Node{Stated: stated, Replicas: replicas, Available: 64 * gib})
}

func TestEveryTotalHoldsItsPlan(t *testing.T) {
	var last Plan
	for total := int64(config.MinTotal); total <= 8*gib; total += 37 * mib {
		stated := config.Memory{Total: total}
		p := planOf(stated, 1)
		if p.Sum() > total || planOf(stated, 0).Sum() > total || p.Warnings() != nil {
			t.Errorf("%d of %d MiB: %q", p.Sum()/mib, total/mib, p.Warnings())
		}
		if many := planOf(stated, config.MaxGroups); many.Sum() != p.Sum() {
			t.Errorf("one replica takes %d MiB, and many %d", p.Sum()/mib, many.Sum()/mib)
		}
		if p.Pins == 0 || p.Clients < last.Clients || p.Budget.Largest() < max(last.Budget.Largest(), minRequest) {
			t.Errorf("%d MiB give %+v, and less gave %+v", total/mib, p, last)
		}
		last = p
	}
	if lowered := last.Lowered(); len(lowered) > 0 {
		t.Errorf("8 GiB lower %v", lowered)
	}
}

func TestSmallHostShrinksOnlyCaches(t *testing.T) {
	released := budget.Limits{Clients: 256 * mib, Work: 256 * mib, Commands: 64 * mib, Reads: 128 * mib}
	large := planOf(config.Memory{}, config.MaxGroups)
	for _, available := range []int64{256 * mib, gib, 2 * gib} {
		p := New(Node{Replicas: config.MaxGroups, Available: available})
		if p.Budget != released || p.Clients != 10_000 || len(p.Lowered()) > 0 {
			t.Errorf("limits are lowered: %+v", p)
		}
		if p.BlockCache >= large.BlockCache || p.Shared.Memtables >= large.Shared.Memtables || p.Tracking >= large.Tracking {
			t.Errorf("caches stay large: %+v", p)
		}
		if p.HeapLimit() >= available || p.Shortage() == "" || p.Warnings() != nil {
			t.Errorf("heap limit %d of %d, shortage %q, warnings %q", p.HeapLimit(), available, p.Shortage(), p.Warnings())
		}
	}
}

func TestStatedSizesWin(t *testing.T) {
	p := planOf(config.Memory{Total: gib, ClientOutput: 256 * mib, Memtable: 16 * mib}, 2)
	if p.Budget.Clients != 256*mib || p.Shared.Memtables != 0 || p.Sum() > gib || p.Warnings() != nil {
		t.Errorf("the other sizes make no room: %+v", p)
	}
	for _, p := range []Plan{
		planOf(config.Memory{Total: gib, Work: gib}, 1),
		planOf(config.Memory{Total: gib, Memtable: 64 * mib}, 8),
		planOf(config.Memory{Total: gib}, 1).WithClients(20_000),
		planOf(config.Memory{ClientOutput: 100 * gib}, 1),
	} {
		if p.HeapLimit() <= gib || len(p.Warnings()) != 1 {
			t.Errorf("%+v: heap limit %d MiB, warnings %q", p.node, p.HeapLimit()/mib, p.Warnings())
		}
	}
}

func TestClientsReturnToTheirDefault(t *testing.T) {
	p := planOf(config.Memory{Total: gib}, 1)
	if got := p.WithClients(5).WithClients(0); got != p {
		t.Errorf("got %+v, want %+v", got, p)
	}
}

func TestTotalBeyondTheHost(t *testing.T) {
	p := New(Node{Stated: config.Memory{Total: gib}, Replicas: 1, Available: 973 * mib})
	if !strings.HasSuffix(p.Shortage(), "has 973 MiB: lower memory.total") {
		t.Errorf("shortage %q", p.Shortage())
	}
}

func TestTotalBeyondTheHostWarns(t *testing.T) {
	for total, want := range map[int64]int{24 * gib: 0, 9000 * gib: 1} {
		p := New(Node{Stated: config.Memory{Total: total}, Replicas: 1, Available: 24 * gib})
		if len(p.Warnings()) != want {
			t.Errorf("%d GiB: want %d warnings, got %q", total/gib, want, p.Warnings())
		}
	}
}
