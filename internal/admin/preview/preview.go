// Package preview says what would change if Ringmain used another configuration: which settings, which keys would move to
// other servers, and what clients would notice.
package preview

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/pools"
)

// Preview is the difference between the configuration in use and a new one.
type Preview struct {
	// Changes are the settings that differ.
	Changes []api.ConfigChange `json:"changes"`
	// Refused are the reasons why a reload would be refused, with what to do instead. It is empty if the reload would
	// apply all changes.
	Refused []string `json:"refused"`
	// Warnings are about settings that may be mistakes. The list leaves out warnings that the configuration in use has, too.
	Warnings []string `json:"warnings"`
	// Costs says what the change would cost. Without a running Ringmain, it only has the Losses.
	Costs []api.Cost `json:"costs,omitempty"`
	// Effects are sentences about what clients and operators would notice, including the Costs.
	Effects []string `json:"effects"`
	// Pools are the pools with keys that would move.
	Pools []Pool `json:"pools"`
	// Copies has the pools whose keys would move with their servers. Only a running Ringmain fills this list.
	Copies []Copy `json:"copies,omitempty"`
	// MixedKeys has the requests since the start that strict_keys would have refused, and Unchecked the scripts and functions
	// for which this is not known. Only a running Ringmain fills these lists.
	MixedKeys []KeyUse `json:"mixed_keys,omitempty"`
	Unchecked []KeyUse `json:"unchecked,omitempty"`
	// Prefixes has the largest ones of each pool. Only a running Ringmain fills this list, and only for those who may see the names of
	// keys. For others, it sets PrefixesHidden.
	Prefixes       []Prefix `json:"prefixes,omitempty"`
	PrefixesHidden bool     `json:"prefixes_hidden,omitempty"`
}

// KeyUse says how a command, transaction, script or function has used keys.
type KeyUse struct {
	Pool string `json:"pool"`
	Kind string `json:"kind"`
	// Name is the name of a command or function, or the digest of a script. For a transaction, it is the command that has
	// added a second hash tag.
	Name   string `json:"name"`
	Detail string `json:"detail"`
	Count  uint64 `json:"count"`
}

// Compare returns the difference between the configuration in use (current) and a new configuration (next). Both must be
// valid. Compare takes up to 0.1 s for each pool whose servers differ.
func Compare(current, next *config.Config) (*Preview, error) {
	return CompareRunning(current, next, Running{})
}

// Running is what a running proxy knows of its fleets and has asked its servers, by pool.
type Running struct {
	Fleets    map[string]pools.FleetList
	Forecasts map[string]pools.Forecast
	Contents  map[string]pools.Contents
}

// CompareRunning is Compare for a running proxy.
func CompareRunning(current, next *config.Config, known Running) (*Preview, error) {
	changes := current.Changes(next)
	p := &Preview{Changes: []api.ConfigChange{}, Refused: []string{}, Warnings: newWarnings(current, next), Effects: []string{}, Pools: []Pool{}}
	p.Costs = Losses(current, next)
	refused := newSentences()
	for _, c := range changes {
		p.Changes = append(p.Changes, api.ConfigChange{Key: c.Path, Before: c.Before, After: c.After})
		if instead := current.NeedsRestart(next, c); instead != "" {
			refused.add(instead+": %s", c.Path)
		}
	}
	restart := refused.list()
	p.Refused = append(p.Refused, slices.Concat(restart, blockedListeners(current, next))...)
	if err := current.CheckEndOfRerouting(next, current.GainingPools(next)); err != nil {
		p.Refused = append(p.Refused, err.Error())
	}
	keys, err := keysThatMove(current, next, known)
	if err != nil {
		return nil, err
	}
	p.Pools = append(p.Pools, keys.pools...)
	if len(restart) > 0 {
		p.Effects = append(p.Effects, atRestart)
	}
	p.Effects = append(append(p.Effects, effectsOf(current, next, changes)...), keys.notes...)
	p.addForecasts(current, next, known.Forecasts)
	p.Prefixes = largestPrefixes(next, known.Contents)
	switch {
	case keys.some && len(p.Refused) > 0:
		p.Effects = append(p.Effects, afterRestart)
	case keys.some:
		p.Effects = append(p.Effects, afterReload)
	}
	if len(restart) == 0 {
		p.Effects = append(p.Effects, duringReload(current, next, changes)...)
	}
	return p, nil
}

// newWarnings returns the warnings of next that current does not have. The result is never nil.
func newWarnings(current, next *config.Config) []string {
	list := []string{}
	for _, w := range next.Warnings {
		if !slices.ContainsFunc(current.Warnings, func(old config.Problem) bool { return old.Path == w.Path && old.Message == w.Message }) {
			list = append(list, w.Error())
		}
	}
	return list
}

// A reload opens new listeners and HTTP servers before it closes old ones. So it cannot open a new one if an old one still uses the
// port. blockedListeners returns a text for each such address.
func blockedListeners(current, next *config.Config) (reasons []string) {
	in := func(c *config.Config, address string) bool {
		return slices.ContainsFunc(c.Listeners, func(l config.Listener) bool { return config.SameAddress(l.Address, address) })
	}
	for _, l := range next.Listeners {
		for _, old := range current.Listeners {
			if !in(current, l.Address) && !in(next, old.Address) && config.SamePort(l.Address, old.Address) {
				reasons = append(reasons, fmt.Sprintf("listeners[%s]: %s still uses the port: remove that listener first, reload, and then add the new one", l.Address, old.Address))
			}
		}
	}
	for i, address := range []string{next.Admin.Address, next.Admin.ProbeAddress} {
		for k, old := range []string{current.Admin.Address, current.Admin.ProbeAddress} {
			if address != "" && old != "" && config.SamePort(address, old) && !(i == k && config.SameAddress(address, old)) {
				reasons = append(reasons, fmt.Sprintf("admin: Ringmain already uses the port of %s for HTTP on %s: choose another port, or restart Ringmain", address, old))
			}
		}
	}
	return reasons
}

// Percent returns a share of keys as text. Only 0 is shown as 0%, and only 1 as 100%.
func Percent(share float64) string {
	switch {
	case share == 0 || share == 1:
		return strconv.Itoa(int(100*share)) + "%"
	case share < 0.0005:
		return "<0.1%"
	case share >= 0.9995:
		return ">99.9%"
	}
	return strconv.FormatFloat(100*share, 'f', 1, 64) + "%"
}

// Enumerate joins names in a sentence. If there are many, it leaves some out.
func Enumerate(names []string, conjunction string) string {
	const most = 8
	switch n := len(names); {
	case n == 1:
		return names[0]
	case n > most:
		return fmt.Sprintf("%s %s %d more", strings.Join(names[:most], ", "), conjunction, n-most)
	default:
		return strings.Join(names[:n-1], ", ") + " " + conjunction + " " + names[n-1]
	}
}
