// Package slowdisk finds out whether this node's log syncs take much longer than those of the
// other voters. Every write waits for its leader's sync, so such a node should not lead.
//
// Each node judges only itself, and tells the others. While all disks are fast, nothing is sent.
package slowdisk

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"shardkv/internal/base/wake"
	"shardkv/internal/diag"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/peercall"
)

const (
	sampleEvery = time.Second
	askTimeout  = 500 * time.Millisecond
	// callLifetime is for how long another node's call counts.
	callLifetime = 10 * time.Second
	// maxAppendBytes bounds the appends that are timed. Larger ones take longer on any disk, and
	// a leader's are larger than its followers'.
	maxAppendBytes = 256 << 10
)

// compareCall says whether the caller is slow, and returns the high value of the callee's window.
var compareCall = peercall.New(transport.KindSyncTime,
	peercall.Wire(wire.AppendBool, (*wire.Reader).Bool), peercall.Wire(binary.AppendVarint, (*wire.Reader).Varint))

// Config connects a Monitor to its node.
type Config struct {
	Self string // the node's id
	Net  peercall.Network
	Log  *slog.Logger

	Probe    func() error                              // makes one small write durable
	Voters   func() []string                           // the other nodes that vote in this node's Raft groups
	HandOver func(ctx context.Context, nodes []string) // gives this node's leaderships to those nodes
}

// Monitor times the syncs of one node.
type Monitor struct {
	cfg Config

	mu      sync.Mutex
	second  appends // since the last sample
	window  window
	slow    bool
	callers map[string]call // by node
}

type appends struct {
	count   int
	took    time.Duration
	skipped bool // one took long, but was too large to count
}

type call struct {
	at   time.Time
	slow bool
}

// New returns a Monitor that answers other nodes.
func New(c Config) *Monitor {
	m := &Monitor{cfg: c, callers: map[string]call{}}
	compareCall.Handle(c.Net, m.answer)
	return m
}

func (m *Monitor) answer(_ context.Context, from string, slow bool) (int64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.callers[from] = call{time.Now(), slow}
	if !slow { // this disk may just be slowing down too
		return int64(m.window.worst()), nil
	}
	return int64(m.window.high()), nil
}

// Observe notes how long an append to a log took to become durable.
func (m *Monitor) Observe(took time.Duration, bytes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case bytes <= maxAppendBytes:
		m.second.count++
		m.second.took += took
	case took > margin:
		m.second.skipped = true
	}
}

// Slow reports whether the disk of this node, or of one that votes with it, is slow.
func (m *Monitor) Slow(node string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if node == m.cfg.Self {
		return m.slow
	}
	return m.callers[node].slow
}

// Warnings returns a line for status while the disk of this node, which has that name, is slow.
func (m *Monitor) Warnings(name string) []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.slow {
		return nil
	}
	return []string{fmt.Sprintf("the disk of %s is slow: a sync takes %d ms, far longer than on other voters, so they lead its groups: check the disk and what else uses it",
		name, m.window.high().Milliseconds())}
}

// Gauge returns the metric of this node's disk.
func (m *Monitor) Gauge() prometheus.Collector {
	opts := prometheus.GaugeOpts{Name: "shardkv_disk_slow", Help: "1 while this node gives its leaderships away because its syncs take far longer than other voters'."}
	return prometheus.NewGaugeFunc(opts, func() float64 {
		if m.Slow(m.cfg.Self) {
			return 1
		}
		return 0
	})
}

// Run watches the disk until ctx ends, and gives leaderships away while it is slow.
func (m *Monitor) Run(ctx context.Context) {
	for wake.Sleep(ctx, wake.Together(sampleEvery)) {
		if m.needsProbe() {
			m.probe(ctx)
		}
		m.compare(ctx)
	}
}

func (m *Monitor) compare(ctx context.Context) {
	var others map[string]time.Duration
	if m.sample() > margin {
		others = m.ask(ctx)
		if len(others) == 0 {
			return // silence does not show that the disk has recovered
		}
	}
	faster, changed := m.judge(others)
	if changed {
		m.ask(ctx) // the next leader must know, or it may hand back
	}
	if len(faster) > 0 {
		m.cfg.HandOver(ctx, faster)
	}
}

// needsProbe reports whether the logs gave no sample though this node or a caller needs one.
func (m *Monitor) needsProbe() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.second.count == 0 && (m.second.skipped || m.window.worst() > margin || len(m.callers) > 0)
}

// probe times a write. One that hangs must not keep the node from closing.
func (m *Monitor) probe(ctx context.Context) {
	start := time.Now()
	done := make(chan error, 1)
	go func() { done <- m.cfg.Probe() }()
	select {
	case <-ctx.Done():
	case err := <-done:
		if err == nil {
			m.Observe(time.Since(start), 0)
		}
	}
}

// sample ends a second, and returns the window's high value.
func (m *Monitor) sample() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.callers, func(_ string, c call) bool { return time.Since(c.at) > callLifetime })
	if m.second.count > 0 {
		m.window = m.window.add(m.second.took / time.Duration(m.second.count))
	}
	m.second = appends{}
	return m.window.high()
}

// ask returns the high values of the voters that answer, by node.
func (m *Monitor) ask(ctx context.Context) map[string]time.Duration {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	slow := m.Slow(m.cfg.Self)
	return peercall.Gather(ctx, m.cfg.Voters(), func(ctx context.Context, node string) (time.Duration, error) {
		high, err := compareCall.Ask(ctx, m.cfg.Net, node, slow)
		return time.Duration(high), err
	})
}

// judge decides whether this disk is slow, and if so returns the faster nodes.
func (m *Monitor) judge(others map[string]time.Duration) (faster []string, changed bool) {
	m.mu.Lock()
	wasSlow, took := m.slow, m.window.high()
	faster = m.window.faster(others, wasSlow)
	slow := len(faster) > 0
	m.slow = slow
	m.mu.Unlock()
	switch {
	case slow && !wasSlow:
		m.cfg.Log.Warn("the disk is slow, handing leaderships over", "sync", took, "elsewhere", others[faster[0]])
		diag.Record(m.cfg.Log, diag.Disk, "the disk is slow, so its groups are led elsewhere")
	case wasSlow && !slow:
		m.cfg.Log.Info("the disk is no longer slower than the others", "sync", took)
		diag.Record(m.cfg.Log, diag.Disk, "the disk is no longer slow")
	}
	return faster, slow != wasSlow
}
