package pools

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/fleet"
	"ringmain/internal/pools/direct"
	"ringmain/internal/remote"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/wording"
)

// The condition of a server that is out dates from its fall, and in a fleet from another proxy. This file adds what this proxy sees
// now, so that operators are not told to give up a server that is loading, or refuses a login. No decision depends on it.

// lastProbe is the result of this proxy's latest look at a server. The zero value stands for none.
type lastProbe struct {
	// condition is state.AnswersAgain if nothing is wrong.
	condition state.Condition
	// silentSince is zero if the server has answered.
	silentSince time.Time
	loads       loads
}

// after returns the lastProbe after a look that has failed for a reason of package health, or has succeeded if that is "". info may be "".
func (s lastProbe) after(reason string, info serverinfo.Info, now time.Time) lastProbe {
	c := direct.ConditionOf(reason)
	switch {
	case info.Number("master_sync_in_progress") == 1:
		c = state.Condition{Code: state.StillCopying, Progress: copyProgress(info)}
	case info.Number("loading") == 1:
		c = state.Condition{Code: state.Loading, Progress: info.LoadProgress()}
	case c.IsZero():
		c.Code = state.AnswersAgain
	case c.Code == state.Unreachable && remote.IsTLSFailure(c.Detail):
		c.Code = state.TLSFails
	}
	next := lastProbe{loads: s.loads.after(c, info.RunID(), now)}
	next.condition = next.loads.explain(c, now)
	if isSilence(c) {
		next.silentSince = cmp.Or(s.silentSince, now)
	}
	return next
}

// copyProgress says how far a replica has got with its full copy, whose size it does not always know.
func copyProgress(info serverinfo.Info) string {
	if loaded := info.LoadProgress(); loaded != "" {
		return "loading, " + loaded
	}
	if bytes := info.Copied(); bytes > 0 {
		return wording.Size(bytes)
	}
	return ""
}

func isSilence(c state.Condition) bool {
	return c.Code == state.NoAnswer || c.Code == state.RefusesConnections || c.Code == state.Unreachable || c.Code == state.PrimaryLost
}

// isHindered reports whether the server runs, but this proxy cannot use it.
func (s lastProbe) isHindered() bool {
	return s.condition.ShowsLife() && s.condition.Code != state.AnswersAgain
}

// mayReturn reports whether it is too early to give up a server that cannot be used.
func (s lastProbe) mayReturn() bool {
	return s.isHindered() || !s.silentSince.IsZero() && time.Since(s.silentSince) < state.LastingSilence
}

// refresh returns the condition of a server that is out, with what the last probe adds to it.
func (s lastProbe) refresh(c state.Condition) state.Condition {
	isAboutHealth := isSilence(c) || c.ShowsLife() || c.Code == state.NotInUseYet || c.Code == state.Restarted || c.IsOfFleet()
	switch {
	case isAboutHealth && s.isHindered(), c.Code == state.Loading && isSilence(s.condition):
		return s.condition
	case c.Code == state.RefusesConnections && s.condition.Code == state.NoAnswer: // it may have been started since
		return s.condition
	case c.Code == state.UnconfirmedSilent && s.isHindered():
		return s.asTroubleOf(c)
	}
	return c
}

// asTroubleOf returns a condition that waits for the server, which is hindered.
func (s lastProbe) asTroubleOf(c state.Condition) state.Condition {
	c.Trouble, c.Detail, c.Progress, c.MayReturn = s.condition.Code, s.condition.Detail, s.condition.Progress, true
	return c
}

// lastProbesOf returns the last probes of all servers of the node in a slot, by address.
func (p *pool) lastProbesOf(slot int, address string) map[string]lastProbe {
	lastProbes := map[string]lastProbe{}
	if p.rerouter != nil {
		p.replicas.addLastProbes(lastProbes, nodeIn(p.rerouter, slot).Servers())
	}
	if prober := p.checks.probers[slot].Load(); prober != nil && prober.server.Address == address {
		if latest := prober.lastProbe.Load(); latest != nil {
			lastProbes[address] = *latest
		}
	}
	return lastProbes
}

// refreshMembers brings the conditions of the members that are out up to date.
func (p *pool) refreshMembers(list []member) {
	isDurable, anyMayReturn := p.Config().Setup() == api.SetupDurable, false
	for slot := range list {
		m := &list[slot]
		if m.Name == "" || m.label() == "up" {
			continue
		}
		lastProbes := p.lastProbesOf(slot, m.Address)
		own := lastProbes[m.Address]
		c := own.refresh(m.condition)
		if c.Code == state.NotInUseYet && isSilence(own.condition) && !isDurable && p.lacksPlan() {
			c = own.condition
		}
		if isDurable && c.Code != state.LayoutUndecided {
			if isSilence(c) && own.condition.Code == state.AnswersAgain && p.all.cfg().Topology.SoleProxy {
				c = own.condition
			}
			c = withLastProbes(c, lastProbes)
		}
		anyMayReturn = anyMayReturn || slices.ContainsFunc(slices.Collect(maps.Values(lastProbes)), lastProbe.mayReturn)
		p.setCondition(m, c)
	}
	for slot := range list {
		if c := list[slot].condition; c.Code == state.LayoutUndecided {
			c.MayReturn = anyMayReturn
			p.setCondition(&list[slot], c)
		}
	}
}

// lacksPlan reports whether this proxy has yet to get a plan of the pool's fleet, which would say why a server is out.
func (p *pool) lacksPlan() bool {
	f, inFleet := p.rerouter.(*fleet.Fleet)
	return inFleet && f.Plan() == nil
}

// withLastProbes withholds the advice to give up a durable node, or some of its writes, while one of its servers may still have them.
func withLastProbes(c state.Condition, lastProbes map[string]lastProbe) state.Condition {
	if awaited := lastProbes[c.Address]; c.Code == state.AwaitsServer && awaited.isHindered() {
		c = awaited.asTroubleOf(c)
	}
	for _, s := range lastProbes {
		switch {
		case s.isHindered():
			c.MayReturn, c.Choice = true, ""
		case c.Choice == "" && (s.mayReturn() || s.condition.Code == state.AnswersAgain):
			c.MayReturn = true
		}
	}
	return c
}

// setCondition gives a member another condition, and keeps its reason unless that changes the words.
func (p *pool) setCondition(m *member, c state.Condition) {
	about := advice.Subject{Pool: p.name, Node: m.Name}
	worded := c
	if c.Code == state.Loading { // scripts compare this reason, so only the condition has the progress
		worded.Progress = ""
	}
	if clause := advice.Clause(about, worded); clause != advice.Clause(about, m.condition) {
		m.Reason = clause
	}
	m.condition = c
}
