package main

import (
	_ "embed"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// growth is how many times its old value a count may be.
const growth = 1.25

// noise has the counts with a limit, and how much a whole round's differ between two runs of one
// program. A smaller growth passes. That matters only for counts near zero.
var noise = costs{entries: 5, peerCalls: 30, allocations: 30_000, bytesWritten: 10_000, diskLeft: 10_000, failures: 1}

// floors replace lower old values, which tell only how many operations happened to share a batch.
// The workloads with one client show what an operation costs unshared.
var floors = costs{entries: 0.1, peerCalls: 0.1}

const allowancesFile = "internal/tooling/bench/scale/allowances.txt"

//go:embed allowances.txt
var allowancesText string

// allowances are the limits of counts that have grown for a reason.
type allowances map[allowanceKey]float64

type allowanceKey struct {
	cluster, workload string
	count             cost
}

func parseAllowances(text string) (allowances, error) {
	allowed := allowances{}
	for i, line := range strings.Split(text, "\n") {
		fields := strings.Fields(line)
		if len(fields) == 0 || fields[0][0] == '#' {
			continue
		}
		if err := allowed.add(fields); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", allowancesFile, i+1, err)
		}
	}
	return allowed, nil
}

func (a allowances) add(fields []string) error {
	if len(fields) < 5 {
		return errors.New("give a cluster, a workload, a count, its limit and the reason")
	}
	key := allowanceKey{fields[0], fields[1], cost(fields[2])}
	limit, err := strconv.ParseFloat(fields[3], 64)
	switch {
	case !slices.Contains(clusterNames, key.cluster):
		return fmt.Errorf("the cluster is %q: choose from %v", key.cluster, clusterNames)
	case !slices.Contains(workloadNames(), key.workload):
		return fmt.Errorf("the workload is %q: choose from %v", key.workload, workloadNames())
	case noise[key.count] == 0:
		return fmt.Errorf("the count is %q: choose from %v", key.count, slices.Sorted(maps.Keys(noise)))
	case err != nil || limit <= 0 || math.IsNaN(limit) || math.IsInf(limit, 0):
		return fmt.Errorf("the limit is %q: give a positive number", fields[3])
	}
	a[key] = limit
	return nil
}

// costRow is what an operation of a workload costs in both releases.
type costRow struct {
	cluster, workload string
	operations        int64 // of a round
	old, new          costs
}

func (r costRow) limit(count cost, allowed allowances) float64 {
	if noise[count] == 0 {
		return math.Inf(1)
	}
	old := r.old[count]
	return max(growth*max(old, floors[count]), old+noise[count]/float64(r.operations), allowed[allowanceKey{r.cluster, r.workload, count}])
}

// excesses has a line for each count that is over its limit.
func (r costRow) excesses(allowed allowances) (lines []string) {
	for _, count := range costColumns {
		if limit := r.limit(count, allowed); r.new[count] > limit {
			lines = append(lines, fmt.Sprintf("%s %s %s: %s, and the limit is %s", r.cluster, r.workload, count, r.change(count), rounded(limit)))
		}
	}
	return lines
}

func costHeader(subject string) string {
	titles := []string{"cluster", subject}
	for _, count := range costColumns {
		titles = append(titles, string(count))
	}
	return markdownHeader(titles)
}

// markdown shows the counts that are over their limits in bold.
func (r costRow) markdown(allowed allowances) string {
	fields := []string{r.cluster, r.workload}
	for _, count := range costColumns {
		field := r.change(count)
		if r.new[count] > r.limit(count, allowed) {
			field = "**" + field + "**"
		}
		fields = append(fields, field)
	}
	return markdownRow(fields)
}

func (r costRow) change(count cost) string {
	return rounded(r.old[count]) + " → " + rounded(r.new[count])
}

func rounded(value float64) string {
	if math.Abs(value) >= 100 {
		return fmt.Sprintf("%.0f", value)
	}
	if math.Abs(value) < 0.0005 {
		return "0"
	}
	return fmt.Sprintf("%.3g", math.Round(value*1000)/1000)
}
