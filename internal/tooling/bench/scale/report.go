package main

import (
	"fmt"
	"slices"
	"strings"
)

// Ratios are relative to Sentinel clients on baseHosts.
const baseHosts = 3

// ratio compares a figure of one cell with its base. ok is false unless both were measured.
func ratio(cells []cell, hosts int, workload, kind string, figure func(cell) float64) (r float64, ok bool) {
	find := func(hosts int, kind string) int {
		return slices.IndexFunc(cells, func(c cell) bool { return c.hosts == hosts && c.workload == workload && c.kind == kind })
	}
	at := find(hosts, kind)
	base := find(baseHosts, sentinel)
	if at < 0 || base < 0 {
		return 0, false
	}
	return figure(cells[at]) / figure(cells[base]), true
}

// ratioTable is empty if the base was not measured.
func ratioTable(title string, p plan, cells []cell, figure func(cell) float64) string {
	if _, ok := ratio(cells, baseHosts, p.workloads[0], sentinel, figure); !ok {
		return ""
	}
	titles := []string{title + " ÷ three hosts with Sentinel", "clients"}
	for _, hosts := range p.hosts {
		titles = append(titles, fmt.Sprint(hosts, " hosts"))
	}
	text := "\n" + markdownHeader(titles)
	for _, name := range p.workloads {
		for _, kind := range p.kinds {
			fields := []string{workloadOf(name).title, kind}
			for _, hosts := range p.hosts {
				field := ""
				if r, ok := ratio(cells, hosts, name, kind, figure); ok {
					field = fmt.Sprintf("%.2f", r)
				}
				fields = append(fields, field)
			}
			text += markdownRow(fields)
		}
	}
	return text
}

func cellHeader() string {
	titles := []string{"for an operation or job", "clients", "rate, 1/s", "busiest node, µs", "all nodes, µs"}
	for _, count := range counts {
		titles = append(titles, count.title)
	}
	return markdownHeader(append(titles, "failures in all"))
}

func cellRow(c cell) string {
	fields := []string{workloadOf(c.workload).title, c.kind}
	for _, figure := range []float64{c.rate, c.busiest * 1e6, c.total * 1e6} {
		fields = append(fields, fmt.Sprintf("%.0f", figure))
	}
	for _, count := range c.counts {
		fields = append(fields, fmt.Sprintf("%.2f", count))
	}
	return markdownRow(append(fields, fmt.Sprint(c.failed)))
}

// markdownHeader aligns two columns of names to the left, and the figures to the right.
func markdownHeader(titles []string) string {
	return markdownRow(titles) + "|---|---|" + strings.Repeat("--:|", len(titles)-2) + "\n"
}

func markdownRow(fields []string) string { return "| " + strings.Join(fields, " | ") + " |\n" }
