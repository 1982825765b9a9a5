package main

import (
	"fmt"
	"math"
	"strings"
)

// The chart has a panel for each workload, and then the legend. Lengths are in pixels.
const (
	columns     = 4
	panelWidth  = 225
	panelHeight = 210
	plotLeft    = 40
	plotRight   = 210
	plotTop     = 45
	plotBottom  = 165
)

// Dashes tell the lines apart without colour.
const chartStyle = `<style>
svg{--paper:#fff;--ink:#1f2328;--faint:#656d76;--grid:#d0d7de}
@media(prefers-color-scheme:dark){svg{--paper:#0d1117;--ink:#e6edf3;--faint:#9198a1;--grid:#30363d}}
text{font:12px system-ui,sans-serif;fill:var(--ink)}.title{font-weight:600}
.x,.y{fill:var(--faint)}.x{text-anchor:middle}.y{text-anchor:end}
rect{fill:var(--paper)}path{stroke:var(--grid)}polyline{fill:none;stroke-width:2}
.sentinel{stroke:#3b82d6}.spread{stroke:#d9730d;stroke-dasharray:6 3}
.aware{stroke:#2a9d6f;stroke-dasharray:2 2}.follower{stroke:var(--faint)}
</style>`

var kindTitles = map[string]string{
	sentinel: "Sentinel clients",
	spread:   "spread clients",
	aware:    "cluster-aware clients",
	follower: "clients at a follower",
}

// chart renders the relative capacities as SVG.
func chart(p plan, cells []cell) string {
	var panels []string
	for _, name := range p.workloads {
		panels = append(panels, panel(p, cells, name))
	}
	panels = append(panels, legend(p.kinds))
	var b strings.Builder
	for i, content := range panels {
		fmt.Fprintf(&b, "<g transform=\"translate(%d %d)\">\n%s</g>\n", i%columns*panelWidth, i/columns*panelHeight, content)
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" role="img">
<title>Capacity by number of hosts, relative to three hosts</title>
%s
<rect width="100%%" height="100%%"/>
%s</svg>
`, columns*panelWidth, (len(panels)+columns-1)/columns*panelHeight, chartStyle, b.String())
}

func panel(p plan, cells []cell, workload string) string {
	top := 2.0
	for _, c := range cells {
		if r := p.ratios(cells, c.hosts, workload, c.kind, cell.capacity); len(r) > 0 {
			top = max(top, math.Ceil(medianOf(r)))
		}
	}
	span := max(p.hosts[len(p.hosts)-1]-baseHosts, 1)
	x := func(hosts int) int { return plotLeft + (plotRight-plotLeft)*(hosts-baseHosts)/span }
	y := func(r float64) float64 { return plotBottom - (plotBottom-plotTop)*r/top }

	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line(`<text class="title" x="%d" y="30">%s</text>`, plotLeft, workloadOf(workload).title)
	for r := 0.0; r <= top; r += math.Ceil(top / 8) {
		line(`<path d="M%d %.1fH%d"/>`, plotLeft, y(r), plotRight)
		line(`<text class="y" x="%d" y="%.1f">%.0f×</text>`, plotLeft-6, y(r)+4, r)
	}
	for _, hosts := range p.hosts {
		line(`<text class="x" x="%d" y="%d">%d</text>`, x(hosts), plotBottom+16, hosts)
	}
	line(`<text class="x" x="%d" y="%d">hosts</text>`, (plotLeft+plotRight)/2, plotBottom+32)
	for _, kind := range p.kinds {
		var points []string
		for _, hosts := range p.hosts {
			if r := p.ratios(cells, hosts, workload, kind, cell.capacity); len(r) > 0 {
				points = append(points, fmt.Sprintf("%d,%.1f", x(hosts), y(medianOf(r))))
			}
		}
		line(`<polyline class="%s" points="%s"/>`, kind, strings.Join(points, " "))
	}
	return b.String()
}

func legend(kinds []string) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line(`<text x="%d" y="%d">Capacity ÷ that of three</text>`, plotLeft, plotTop+4)
	line(`<text x="%d" y="%d">hosts with %s</text>`, plotLeft, plotTop+20, kindTitles[kinds[0]])
	for i, kind := range kinds {
		y := plotTop + 50 + 20*i
		line(`<polyline class="%s" points="%d,%d %d,%[3]d"/>`, kind, plotLeft, y, plotLeft+24)
		line(`<text x="%d" y="%d">%s</text>`, plotLeft+32, y+4, kindTitles[kind])
	}
	return b.String()
}
