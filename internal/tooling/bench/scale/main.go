// Scale measures clusters of several sizes on one Linux machine, and prints Markdown
// tables. docs/benchmarks.md describes both measurements.
//
//	go run ./internal/tooling/bench/scale -h          the capacity of equal automatic hosts
//	go run ./internal/tooling/bench/scale costs -h    what each node spends in a large cluster
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "scale:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) > 0 && args[0] == "costs" {
		return runCosts(ctx, args[1:])
	}
	p, err := parsePlan(args)
	if err != nil {
		return err
	}
	return runCapacity(ctx, p)
}
