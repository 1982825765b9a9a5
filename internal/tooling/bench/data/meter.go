package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"shardkv/internal/tooling/bench/load"
)

// meter is a store whose clients keep to a rate, and that counts the latencies of some
// keys apart.
type meter struct {
	load.Store
	rate  float64 // requests a second of one client; 0 = as fast as it can
	apart func(key []byte) bool

	mu          sync.Mutex
	those, rest load.Histogram
	failed      int
}

// Session implements load.Store.
func (m *meter) Session(client int) (load.Session, error) {
	inner, err := m.Store.Session(client)
	return &paced{Session: inner, meter: m, next: time.Now()}, err
}

type paced struct {
	load.Session
	meter *meter
	next  time.Time
}

// Do implements load.Session. A client that was kept waiting does not make up for it.
func (p *paced) Do(ctx context.Context, batch []load.Request) {
	if p.meter.rate > 0 {
		select {
		case <-ctx.Done():
		case <-time.After(time.Until(p.next)):
		}
		p.next = time.Now().Add(time.Duration(float64(time.Second) / p.meter.rate))
	}
	start := time.Now()
	p.Session.Do(ctx, batch)
	took := time.Since(start)
	p.meter.mu.Lock()
	defer p.meter.mu.Unlock()
	for _, r := range batch {
		switch {
		case r.Err != nil:
			p.meter.failed++
		case p.meter.apart != nil && p.meter.apart(r.Key):
			p.meter.those.Add(took, 1)
		default:
			p.meter.rest.Add(took, 1)
		}
	}
}

// baseline measures the most that clients get, and then the 99th percentile at half of
// that with nothing beside it, to compare a step with.
func (s *scene) baseline(ctx context.Context, sp load.Spec) (half float64, p99 time.Duration, err error) {
	most, err := s.full(ctx, sp)
	if err != nil {
		return 0, 0, err
	}
	if err := s.settle(ctx); err != nil {
		return 0, 0, err
	}
	m, err := s.during(ctx, sp, most/2, nil, func() error { return pause(ctx, s.measure) })
	if err != nil {
		return 0, 0, err
	}
	p99 = m.rest.Quantile(0.99)
	fmt.Printf("           at half of that rate: p99 %.1f ms\n", millis(p99))
	return most / 2, p99, nil
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

// full measures how much the clients get at most, in requests a second.
func (s *scene) full(ctx context.Context, sp load.Spec) (float64, error) {
	sp.Warmup = s.measure / 5
	res, err := load.Run(ctx, sp, &load.RESP{Spec: sp})
	if err != nil {
		return 0, err
	}
	fmt.Printf("           %d clients: %.0f %ss a second, p99 %.1f ms, %d errors\n", sp.Clients, res.PerSecond, sp.Op, res.P99/1e3, res.Errors)
	return res.PerSecond, nil
}

// during puts a load of so many requests a second on the cluster while a step runs.
func (s *scene) during(ctx context.Context, sp load.Spec, perSecond float64, apart func(key []byte) bool, step func() error) (*meter, error) {
	m := &meter{Store: &load.RESP{Spec: sp}, rate: perSecond / float64(sp.Clients), apart: apart}
	sp.Duration = time.Hour
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() {
		_, err := load.Run(ctx, sp, m)
		ended <- err
	}()
	err := step()
	stop()
	if lerr := <-ended; !errors.Is(lerr, context.Canceled) {
		err = errors.Join(err, lerr)
	}
	return m, err
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1e3 }
