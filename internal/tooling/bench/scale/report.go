package main

import (
	"fmt"
	"slices"
	"strings"
)

// Ratios are relative to the plan's first kind of clients on baseHosts.
const baseHosts = 3

// ratios compares a figure of a cell with that of its base in each run that has both, and sorts the results.
func (p plan) ratios(cells []cell, hosts int, workload, kind string, figure func(cell) float64) (ratios []float64) {
	for i, c := range cells {
		if c.hosts != hosts || c.workload != workload || c.kind != kind {
			continue
		}
		base := slices.IndexFunc(cells, func(b cell) bool {
			return b.run == c.run && b.hosts == baseHosts && b.workload == workload && b.kind == p.kinds[0]
		})
		if base >= 0 && (base != i || p.baseBin == "") {
			ratios = append(ratios, figure(c)/figure(cells[base]))
		}
	}
	slices.Sort(ratios)
	return ratios
}

func medianOf(sorted []float64) float64 {
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// summary gives the median and the range of sorted ratios.
func summary(sorted []float64) string {
	if len(sorted) == 0 {
		return ""
	}
	least, most := sorted[0], sorted[len(sorted)-1]
	if least == most {
		return fmt.Sprintf("%.2f", least)
	}
	return fmt.Sprintf("%.2f (%.2f–%.2f)", medianOf(sorted), least, most)
}

// ratioTable is empty if the plan lacks the base.
func ratioTable(title string, p plan, cells []cell, figure func(cell) float64) string {
	if p.hosts[0] != baseHosts {
		return ""
	}
	titles := []string{title + " ÷ three hosts with " + kindTitles[p.kinds[0]], "clients"}
	for _, hosts := range p.hosts {
		titles = append(titles, fmt.Sprint(hosts, " hosts"))
	}
	text := "\n" + markdownHeader(titles)
	for _, name := range p.workloads {
		for _, kind := range p.kinds {
			fields := []string{workloadOf(name).title, kind}
			for _, hosts := range p.hosts {
				fields = append(fields, summary(p.ratios(cells, hosts, name, kind, figure)))
			}
			text += markdownRow(fields)
		}
	}
	return text
}

func cellHeader() string {
	titles := []string{"for an operation or job", "clients", "hosts", "rate, 1/s", "busiest node, µs", "all nodes, µs", "load waits for a core, %"}
	for _, count := range counts {
		titles = append(titles, count.title)
	}
	return markdownHeader(append(titles, "failures in all"))
}

func cellRow(c cell) string {
	fields := []string{workloadOf(c.workload).title, c.kind}
	for _, figure := range []float64{float64(c.hosts), c.rate, c.busiest * 1e6, c.total * 1e6, c.starved * 100} {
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
