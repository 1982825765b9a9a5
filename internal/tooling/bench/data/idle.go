package main

import (
	"context"
	"time"
)

// idle measures what each node takes of a core without clients.
func idle(ctx context.Context, s *scene) error {
	if err := pause(ctx, s.measure); err != nil { // what follows the start is not measured
		return err
	}
	start := time.Now()
	before, err := s.cpu(ctx)
	if err != nil {
		return err
	}
	if err := pause(ctx, s.measure); err != nil {
		return err
	}
	percent, err := s.cpu(ctx)
	if err != nil {
		return err
	}
	for i := range percent {
		percent[i] = 100 * (percent[i] - before[i]) / time.Since(start).Seconds()
	}
	say(start, "without clients the nodes took %.1f %% of a core", percent)
	return nil
}

// cpu returns the seconds of processor time that each node has used.
func (s *scene) cpu(ctx context.Context) (seconds []float64, err error) {
	for _, n := range s.Nodes {
		used, err := n.Metric(ctx, "process_cpu_seconds_total")
		if err != nil {
			return nil, err
		}
		seconds = append(seconds, used)
	}
	return seconds, nil
}
