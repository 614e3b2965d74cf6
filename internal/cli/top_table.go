package cli

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"ringmain/internal/wording"
)

// topColumn is a column of the table on the screen, after the name and the state.
type topColumn struct {
	title    string
	width    int
	optional bool // left out if the names need the room
	text     func(serverLoad) string
}

var topColumns = []topColumn{
	{"CMD/S", 5, false, func(s serverLoad) string { return short(s.commands) }},
	{"P50 MS", 6, true, func(s serverLoad) string { return shortMillis(s.durations.median) }},
	{"P99 MS", 6, false, func(s serverLoad) string { return shortMillis(s.durations.p99) }},
	{"ERR/S", 5, false, func(s serverLoad) string { return short(s.errors) }},
	{"PENDING", 7, true, func(s serverLoad) string { return short(float64(s.inFlight)) }},
	{"HITS", 4, false, func(s serverLoad) string { return orDash(s.hitPercent, percentage) }},
	{"MEMORY", 6, false, func(s serverLoad) string { return orDash(s.usage.Memory, shortBytes) }},
	{"FULL", 5, false, func(s serverLoad) string { return orDash(s.usage.memoryPercent(), percentage) }},
	{"KEYS", 5, false, func(s serverLoad) string { return orDash(s.usage.Keys, short) }},
	{"EVICT/S", 7, false, func(s serverLoad) string { return orDash(s.usage.evictionRate, short) }},
}

const (
	stateWidth   = len("rerouted")
	minNameWidth = len("SERVER")
)

func shortMillis(d time.Duration) string {
	if d < 999*time.Millisecond {
		return inMillis(d)
	}
	return short(d.Seconds() * 1000)
}

// topTable lays out the servers for a screen.
type topTable struct {
	width, nameWidth int
	columns          []topColumn
}

func newTopTable(servers []serverLoad, width int) topTable {
	t := topTable{width: width, nameWidth: minNameWidth, columns: topColumns}
	for _, s := range servers {
		t.nameWidth = max(t.nameWidth, utf8.RuneCountInString(printable(s.name)))
	}
	if len(t.heading()) > width {
		t.columns = slices.DeleteFunc(slices.Clone(topColumns), func(c topColumn) bool { return c.optional })
		t.nameWidth = max(minNameWidth, t.nameWidth-max(0, len(t.heading())-width))
	}
	return t
}

func (t topTable) heading() string {
	return t.row("SERVER", "STATE", func(c topColumn) string { return c.title })
}

func (t topTable) row(name, state string, cell func(topColumn) string) string {
	if r := []rune(name); len(r) > t.nameWidth { // addresses differ at their end, pools at their beginning
		head := t.nameWidth / 3
		name = string(r[:head]) + "…" + string(r[len(r)-(t.nameWidth-head-1):])
	}
	text := fmt.Sprintf("%-*s %-*s", t.nameWidth, name, stateWidth, clipped(state, stateWidth))
	for _, c := range t.columns {
		text += fmt.Sprintf(" %*s", c.width, cell(c))
	}
	return text
}

// lines returns the row of a server, followed by its trouble and its replicas.
func (t topTable) lines(s serverLoad) []string {
	lines := []string{t.row(printable(s.name), printable(s.state), func(c topColumn) string { return c.text(s) })}
	for _, note := range append([]string{s.trouble}, replicaLines(s.replication)...) {
		for _, text := range wrapped(printable(note), t.width-2) {
			lines = append(lines, "  "+text)
		}
	}
	return lines
}

// fit returns the servers that fit into height lines, and a line about the others, or "". If not all fit, those in trouble
// come first.
func (t topTable) fit(servers []serverLoad, height int) (shown []serverLoad, others string) {
	needed := 0
	for _, s := range servers {
		needed += len(t.lines(s))
	}
	if needed <= height {
		return servers, ""
	}
	shown = slices.Concat(slices.DeleteFunc(slices.Clone(servers), serverLoad.isWell),
		slices.DeleteFunc(slices.Clone(servers), func(s serverLoad) bool { return !s.isWell() }))
	for i, s := range shown {
		if height -= len(t.lines(s)); height < 1 {
			return shown[:i], "… and " + wording.Count(len(shown)-i, "more server")
		}
	}
	return shown, ""
}

// wrapped breaks a text between words into lines of at most width characters. Only a single word can be longer.
func wrapped(text string, width int) (lines []string) {
	for word := range strings.FieldsSeq(text) {
		if last := len(lines) - 1; last >= 0 && utf8.RuneCountInString(lines[last]+" "+word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}
