package main

import (
	"fmt"
	"math"
	"strings"
)

// Dimensions of the chart, in pixels.
const (
	chartLeft   = 106 // width of the column with the names
	chartPanel  = 300 // width of one panel
	chartNumber = 40  // part of a panel that is reserved for the number beside the longest bar
	chartGap    = 22  // between panels
	chartTop    = 76  // height of the titles
	chartRow    = 20  // height of a bar
	chartHead   = 30  // height of the title of a group of bars
)

// chartStyle has the colours for light and dark pages. The chart draws its own background. So it is also readable if the
// page is light and the system's theme is dark, or the reverse.
const chartStyle = `<style>
.page{fill:#fff}.text{fill:#1f2328}.soft{fill:#59636e}
.bar{fill:#afb8c1}.dot{fill:#59636e}.ours.bar{fill:#80b4f0}.ours.dot{fill:#0550ae}
@media(prefers-color-scheme:dark){
.page{fill:#0d1117}.text{fill:#f0f6fc}.soft{fill:#9198a1}
.bar{fill:#4a525c}.dot{fill:#b7bdc8}.ours.bar{fill:#1f5fb8}.ours.dot{fill:#a5d0ff}}
</style>
`

// chart returns a chart of the CPU time for a command, as SVG. Each load has its own scale, and a panel each for TCP and for
// a Unix socket. In a panel, each program has a bar that shows the median of its runs, and a dot for each single run.
func (c *comparison) chart() string {
	var body strings.Builder
	y := chartTop
	for _, r := range c.results {
		y += chartHead
		drawText(&body, 16, y-8, "start", "text", 13, r.title)
		for _, target := range c.targets {
			drawText(&body, chartLeft-8, y+14, "end", "soft", 12, displayName(target))
			for i, socket := range []bool{false, true} {
				chartBar(&body, panelLeft(i), y, r.scale(), target, r.series[sideName(target, socket)])
			}
			y += chartRow
		}
	}
	width, height := panelLeft(2), y+chartRow
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" font-family="system-ui, sans-serif">`+"\n", width, height)
	b.WriteString(chartStyle)
	fmt.Fprintf(&b, `<rect class="page" width="%d" height="%d"/>`+"\n", width, height)
	drawText(&b, 16, 26, "start", "text", 16, "CPU time for one command, in µs")
	drawText(&b, 16, 46, "start", "soft", 12, "Shorter is better. Bars and numbers are medians, dots are single runs. Each load has its own scale.")
	drawText(&b, panelLeft(0), chartTop, "start", "text", 14, "Clients on TCP")
	drawText(&b, panelLeft(1), chartTop, "start", "text", 14, "Clients on a Unix socket")
	b.WriteString(body.String())
	b.WriteString("</svg>\n")
	return b.String()
}

func panelLeft(panel int) int { return chartLeft + panel*(chartPanel+chartGap) }

// scale returns the largest CPU time that the panels of a load can show, in µs. This is at most 1.5 times the largest
// median, so that a single slow run cannot make all bars short.
func (r caseResult) scale() float64 {
	largest, median := 0.0, 0.0
	for _, s := range r.series {
		if m := s.median(cpu); !math.IsNaN(m) {
			median = max(median, m)
			largest = max(largest, m*s.spread(cpu))
		}
	}
	return min(largest, 1.5*median)
}

// position returns the distance between the left end of a panel and the value v on its scale, in pixels. If v is too large
// for the scale, position returns the right end of the scale.
func position(v, scale float64) int {
	return int(math.Round(min(v/scale, 1) * (chartPanel - chartNumber)))
}

// chartBar draws the median of a series, and its single runs.
func chartBar(b *strings.Builder, left, y int, scale float64, target string, s series) {
	middle := s.median(cpu)
	if math.IsNaN(middle) {
		return
	}
	class := ""
	if target == ringmain {
		class = "ours "
	}
	fmt.Fprintf(b, `<rect class="%sbar" x="%d" y="%d" width="%d" height="%d"/>`+"\n", class, left, y+3, position(middle, scale), chartRow-6)
	farthest := position(middle, scale)
	for _, v := range s.values(cpu) {
		if math.IsNaN(v) {
			continue
		}
		x := position(v, scale)
		farthest = max(farthest, x)
		fmt.Fprintf(b, `<circle class="%sdot" cx="%d" cy="%d" r="2" fill-opacity="0.6"/>`+"\n", class, left+x, y+chartRow/2)
	}
	drawText(b, left+farthest+6, y+14, "start", "text", 11, short(middle))
}

// drawText draws the given words. They must not contain characters with a special meaning in XML.
func drawText(b *strings.Builder, x, y int, anchor, class string, size int, words string) {
	fmt.Fprintf(b, `<text class="%s" x="%d" y="%d" text-anchor="%s" font-size="%d">%s</text>`+"\n", class, x, y, anchor, size, words)
}
