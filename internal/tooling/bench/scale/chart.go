package main

import (
	"fmt"
	"strings"
)

// The chart is a grid of bar charts. Lengths are in pixels.
const (
	columns     = 3
	panelWidth  = 300
	panelHeight = 210
	margin      = 20
	baseline    = 165
	tallestBar  = 100
)

const chartStyle = `<style>
svg{--paper:#fff;--ink:#1f2328;--faint:#656d76;--bar:#2f6fba}
@media(prefers-color-scheme:dark){svg{--paper:#0d1117;--ink:#e6edf3;--faint:#9198a1;--bar:#539bf5}}
text{font:12px system-ui,sans-serif;fill:var(--ink);text-anchor:middle}
.title{font-weight:600;text-anchor:start}.axis{fill:var(--faint)}
rect{fill:var(--bar)}.paper{fill:var(--paper)}path{stroke:var(--faint)}
</style>`

// chart renders the charted rows as SVG.
func chart(results []result) string {
	var b strings.Builder
	panels := 0
	for _, row := range rows {
		if row.charted {
			fmt.Fprintf(&b, "<g transform=\"translate(%d %d)\">\n%s</g>\n", panels%columns*panelWidth, panels/columns*panelHeight, panel(row, results))
			panels++
		}
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" role="img">
<title>Costs by number of processes</title>
%s
<rect class="paper" width="100%%" height="100%%"/>
%s</svg>
`, columns*panelWidth, (panels+columns-1)/columns*panelHeight, chartStyle, b.String())
}

func panel(row row, results []result) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	top := 1e-9 // All values may be 0.
	for _, r := range results {
		top = max(top, row.value(r))
	}
	line(`<text class="title" x="%d" y="30">%s</text>`, margin, row.title)
	step := float64(panelWidth-2*margin) / float64(len(results))
	for i, r := range results {
		x, height := margin+step*(float64(i)+0.5), tallestBar*row.value(r)/top
		line(`<rect x="%.1f" y="%.1f" width="%.1f" height="%.1f"/>`, x-0.3*step, baseline-height, 0.6*step, height)
		line(`<text x="%.1f" y="%.1f">%.*f</text>`, x, baseline-height-6, row.decimals, row.value(r))
		line(`<text class="axis" x="%.1f" y="%d">%d</text>`, x, baseline+16, r.nodes)
	}
	line(`<path d="M%d %dH%d"/>`, margin, baseline, panelWidth-margin)
	line(`<text class="axis" x="%d" y="%d">processes</text>`, panelWidth/2, baseline+32)
	return b.String()
}
