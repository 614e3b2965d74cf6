package preview

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pools"
	"ringmain/internal/pools/move"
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
		say("about %s (%s) would be copied, which takes about %v.%s", config.Count(int(f.Keys), "key"), move.Size(f.Bytes), max(time.Second, f.Takes.Round(time.Second)), room)
	}
}
