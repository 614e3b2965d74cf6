package move

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/serverinfo"
	"ringmain/internal/state/traits"
)

// Some commands change keys without a report. The section commandstats of INFO shows whether any has run, also within a script.

// activity has the numbers of calls in the section commandstats.
type activity struct {
	// infos counts INFO. It grows between two looks, unless the statistics are missing, cached or reset.
	infos int64
	// swaps counts SWAPDB, and streams the commands that may change a stream without a report.
	swaps, streams int64
	// unreported counts PERSIST and the flushes, of which a Redis before traits.ReportsAllFrom sends no proper report.
	unreported int64
	// resets is the line of CONFIG RESETSTAT.
	resets string
}

// watchInterval is the longest time between two looks at the statistics.
const watchInterval = time.Second

// reportedOnStreams has the commands on streams that change nothing without a report. All others count, also those of future servers.
var reportedOnStreams = []string{"xadd", "xdel", "xinfo", "xlen", "xpending", "xrange", "xread", "xrevrange", "xtrim"}

// ChangesStreamsSilently reports whether a command may change a stream without a report. name is in lower case, and may be that of
// a subcommand, such as xgroup|create.
func ChangesStreamsSilently(name string) bool {
	name, _, _ = strings.Cut(name, "|")
	return strings.HasPrefix(name, "x") && !slices.Contains(reportedOnStreams, name)
}

func activityIn(stats serverinfo.Info) (a activity) {
	for field, figures := range stats.Fields() {
		name, isCommand := strings.CutPrefix(field, "cmdstat_")
		first, _, _ := strings.Cut(figures, ",")
		calls, _ := strconv.ParseInt(strings.TrimPrefix(first, "calls="), 10, 64)
		switch {
		case !isCommand:
		case name == "info":
			a.infos = calls
		case name == "swapdb":
			a.swaps = calls
		case name == "persist", name == "flushdb", name == "flushall":
			a.unreported += calls
		case name == "config|resetstat":
			a.resets = figures
		case ChangesStreamsSilently(name):
			a.streams += calls
		}
	}
	return a
}

// continues reports whether a counts all calls since an earlier look.
func (a activity) continues(before activity) bool {
	return before.infos > 0 && a.infos > before.infos && a.resets == before.resets
}

// watch looks at the statistics of all servers. It ends the attempt after a SWAPDB, and begins a new party.epoch unless the streams
// are as they were. No reply may be pending.
func (c *Copier) watch() {
	if c.job.Embedded {
		return
	}
	sendAll(c.all, "INFO", "commandstats")
	for _, p := range c.all {
		now := activityIn(serverinfo.Info(p.next().text())) // a refusal has no figures
		now.streams -= p.ownCalls
		before := p.activity
		p.activity = &now
		if before == nil {
			continue
		}
		p.blind = !now.continues(*before)
		if now.swaps > 0 && (p.blind || now.swaps != before.swaps) {
			p.stop(fmt.Errorf("node %q has executed SWAPDB", p.Name))
		}
		if p.Gives && now.unreported != before.unreported && p.isRedisBefore(traits.ReportsAllFrom) {
			p.stop(fmt.Errorf("node %q has executed PERSIST or a flush, which Redis only reports from %s on: if this recurs, upgrade it",
				p.Name, traits.ReportsAllFrom))
		}
		if p.blind || now.streams != before.streams {
			p.epoch++
			p.epochAt = c.host.World.Clock()
		}
	}
	c.watched = c.host.World.Clock()
}
