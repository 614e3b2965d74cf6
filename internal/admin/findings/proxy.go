package findings

import (
	"fmt"
	"time"
)

// diagnoseStalls reports that this proxy does not get to run. A stall that is over is only news, because nothing is left to mend.
func diagnoseStalls(r StallReport, steps proxySteps) []Finding {
	advice := "The servers are not the cause. " + steps.findCPU()
	longest := lengthOf(r.longest().Seconds())
	switch {
	case r.Slow:
		return []Finding{{Level: LevelWarning, Kind: KindSlowProxy, Text: "This proxy is slow: it keeps standing still, which delays all its commands.",
			todo: say(fmt.Sprintf("In the last %.0f s, it has stalled at least %d times, once for %s or more. %s", StallSpan.Seconds(), len(r.Recent), longest, advice))}}
	case r.longest() >= LongStall:
		return []Finding{{Level: LevelNotice, Kind: KindStoodStill, Text: "This proxy has just stood still for at least " + longest + ".", todo: say(advice)}}
	}
	return nil
}

// Seconds converts a figure of the API.
func Seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
