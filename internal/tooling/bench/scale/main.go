// Scale measures the capacity of equal automatic hosts on one Linux machine, relative to
// three hosts. It prints Markdown tables and draws a plot.
// docs/benchmarks.md describes the method.
//
//	go run ./internal/tooling/bench/scale -h
//
// With the word costs it runs the same workloads on two releases, and counts an operation's log entries,
// peer calls, allocations and bytes. It fails if one is over 1.25 times the old count, unless allowances.txt
// gives a higher limit and the reason. With targets it holds the cost of commands that span groups to the
// fixed limits in targets.go.
//
//	go run ./internal/tooling/bench/scale costs -h
//	go run ./internal/tooling/bench/scale targets -h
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
	if len(args) > 0 && args[0] == "targets" {
		return runTargets(ctx, args[1:])
	}
	p, err := parsePlan(args)
	if err != nil {
		return err
	}
	return runCapacity(ctx, p)
}
