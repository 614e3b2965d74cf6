package preview

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/move"
	"ringmain/internal/pools"
	"ringmain/internal/wording"
)

// Copy is an estimate of what a move copies.
type Copy struct {
	Pool    string  `json:"pool"`
	Keys    int64   `json:"keys"`
	Bytes   int64   `json:"bytes"`
	Seconds float64 `json:"seconds"`
	// Room is set if all servers have room for their new keys.
	Room bool `json:"room"`
}

// addForecasts adds what the servers have said about the moves.
func (p *Preview) addForecasts(current, next *config.Config, forecasts map[string]pools.Forecast) {
	for _, name := range slices.Sorted(maps.Keys(forecasts)) {
		f, after := forecasts[name], next.Pools[name]
		say := func(format string, args ...any) {
			p.Effects = append(p.Effects, "Pool "+name+": "+fmt.Sprintf(format, args...))
		}
		moves := current.HandsOver(next, name) || slices.ContainsFunc(p.Pools, func(moving Pool) bool { return moving.Pool == name })
		switch problem := cmp.Or(f.Err, f.Full); {
		case f.Refusal != nil:
			p.Refused = append(p.Refused, f.Refusal.Error())
			continue
		case !moves || after.Moves.Forgets():
			continue
		case problem != nil && !after.Reroutes():
			p.Refused = append(p.Refused, fmt.Sprintf("pool %s: its keys cannot move: %v", name, problem))
		case errors.Is(problem, move.ErrDenied):
			say("the keys that move are forgotten, because %v.", problem)
		case f.Err != nil:
			say("it is not known how much would be copied: %v.", f.Err)
		case f.Full != nil:
			say("some keys will be forgotten, because %v.", f.Full)
		}
		if f.Err != nil {
			continue
		}
		p.Copies = append(p.Copies, Copy{name, f.Keys, f.Bytes, f.Takes.Seconds(), f.Full == nil})
		room := ""
		if f.Full == nil {
			room = " The servers have room for them."
		}
		say("about %s (%s) would be copied, which takes about %v.%s", wording.Count(int(f.Keys), "key"), wording.Size(f.Bytes), max(time.Second, f.Takes.Round(time.Second)), room)
		if text := pauseText(f.Pause, &after.Moves, next.Topology.Shared()); text != "" {
			say("%s", text)
		}
	}
}

// pauseText says who waits at the switch, or returns "" if that is as usual.
func pauseText(p move.Pause, limits *config.Moves, inFleet bool) string {
	var texts, whose []string
	// about describes work for which a limit leaves so much time. The estimate is rough, so it also warns of a narrow fit.
	about := func(work, available time.Duration, limit move.Limit) string {
		text := fmt.Sprint("about ", max(work.Round(10*time.Millisecond), 10*time.Millisecond))
		switch {
		case work > available:
			text += fmt.Sprintf(", which is more than moves.%s (%v) allows, so the move will probably be given up: ", limit.Setting, limit.Value)
		case work > available/2:
			text += fmt.Sprintf(", which is close to what moves.%s (%v) allows, so the move may be given up: if so, ", limit.Setting, limit.Value)
		default:
			return text
		}
		return text + limit.Advice(work)
	}
	pause := move.PauseLimit(time.Duration(limits.MaxPause), inFleet)
	busy := move.BusyLimit(pause.Value, time.Duration(limits.MaxBusyPause), inFleet)
	if p.BusyKeys > 0 {
		whose = append(whose, "writes to "+wording.Count(int(p.BusyKeys), "large, busy key"))
	}
	if p.Streams > 0 {
		whose = append(whose, fmt.Sprintf("commands on consumer groups (about %d streams move)", p.Streams))
	}
	switch {
	case whose == nil:
	case inFleet:
		texts = append(texts, strings.Join(whose, " and ")+" make work in the fleet's pause for "+about(p.Ahead, busy.ForBusyKeys(), busy))
	default:
		texts = append(texts, strings.Join(whose, " and ")+" wait for "+about(p.Ahead, busy.ForBusyKeys(), busy))
	}
	if p.Seal > time.Duration(limits.MaxPause)/4 {
		texts = append(texts, fmt.Sprintf("about %d keys must be compared, so all commands wait for %s",
			p.Unreported, about(p.Seal, pause.Value, pause)))
	}
	if texts == nil {
		return ""
	}
	return "at the switch, " + strings.Join(texts, "; ") + "."
}
