package main

import (
	"fmt"
	"slices"
	"strings"
)

// CPU per operation at targetNodes may be targetRatio times that of one group.
const (
	targetNodes = 24
	targetRatio = 1.3
)

// row is one figure of the table.
type row struct {
	title    string
	decimals int
	value    func(result) float64
}

var rows = []row{
	{"time to form, s", 1, func(r result) float64 { return r.formSeconds }},
	{"configs to form", 0, func(r result) float64 { return float64(r.configs) }},
	{"operations per second and group", 0, func(r result) float64 { return r.rate }},
	{"failed operations", 0, func(r result) float64 { return r.failed }},
	{"CPU per operation, all nodes, µs", 0, func(r result) float64 { return replicas * r.cpu.mean }},
	{"CPU per operation, busiest node, µs", 0, func(r result) float64 { return r.cpu.most }},
	{"TCP bytes per operation, busiest node", 0, func(r result) float64 { return r.bytes.most }},
	{"idle CPU per node, % of a core", 2, func(r result) float64 { return r.idleCPU.mean }},
	{"idle CPU, busiest node, % of a core", 2, func(r result) float64 { return r.idleCPU.most }},
	{"idle TCP traffic per node, kB/s", 1, func(r result) float64 { return r.idleBytes.mean / 1000 }},
	{"idle peer connections per node", 0, func(r result) float64 { return r.connections.mean }},
	{"idle peer connections, busiest node", 0, func(r result) float64 { return r.connections.most }},
}

// table renders results, in ascending size, as Markdown.
func table(results []result) string {
	var b strings.Builder
	b.WriteString("| processes |")
	for _, r := range results {
		fmt.Fprintf(&b, " %d |", r.nodes)
	}
	b.WriteString("\n|---|" + strings.Repeat("--:|", len(results)))
	for _, row := range rows {
		fmt.Fprintf(&b, "\n| %s |", row.title)
		for _, r := range results {
			fmt.Fprintf(&b, " %.*f |", row.decimals, row.value(r))
		}
	}
	return b.String() + "\n" + verdict(results)
}

// verdict judges the target, if both of its sizes were measured.
func verdict(results []result) string {
	i := slices.IndexFunc(results, func(r result) bool { return r.nodes == targetNodes })
	if i < 0 || results[0].nodes != replicas {
		return ""
	}
	small, large := results[0], results[i]
	all, busiest := large.cpu.mean/small.cpu.mean, large.cpu.most/small.cpu.most
	outcome := "met"
	switch {
	case min(small.rate, large.rate) < 0.95*max(small.rate, large.rate):
		outcome = "not judged, because the loads differed: lower -rate"
	case max(all, busiest) > targetRatio:
		outcome = "missed"
	}
	return fmt.Sprintf("\nCPU per operation at %d nodes is %.2f × that at %d, and %.2f × on the busiest node. The target of %.1f × is %s.\n",
		targetNodes, all, replicas, busiest, targetRatio, outcome)
}
