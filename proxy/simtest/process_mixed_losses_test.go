package simtest

import (
	"slices"
	"time"

	"ringmain/internal/topology/rerouting"
	"ringmain/proxy"
	"ringmain/proxy/near"
	"ringmain/proxy/servers"
)

// This file tells the history of a mixedRun when keys may be missing, or late in the near cache.

// outageWatch has the slots whose servers have gone out, and are not yet back in use on all event loops. It outlasts the process.
type outageWatch [5]bool

// watchOutages is program.onStep. The keys of a server that is out or returns may be lost in a step that changes their use.
func (f *mixedRun) watchOutages(loop int, step func()) {
	set := &f.proxy.cores[loop].Servers
	view, served := set.Snapshot(), f.servedBy(set)
	step()
	if f.placed == nil || len(set.Servers()) == 0 || view == set.Snapshot() && served == f.servedBy(set) {
		return
	}
	set.Snapshot().EachOut(0, func(slot int32) { f.outages[slot] = true })
	for slot, host := range f.listed {
		if f.outages[slot] {
			f.forgetKeysOf(host, f.w.Now(), cacheOwnerOut)
			f.outages[slot] = slices.ContainsFunc(f.proxy.cores, func(c *proxy.Core) bool { return !f.servedBy(&c.Servers)[slot] })
		}
	}
}

// servedBy returns the slots to whose servers an event loop sends commands now.
func (f *mixedRun) servedBy(set *servers.Set) (slots [5]bool) {
	for slot := range min(len(f.listed), len(set.Servers())) { // a starting process has none
		s := set.Server(int32(slot))
		slots[slot] = s.Address() != "" && !s.Held()
	}
	return slots
}

// hasView reports whether a process runs, and has served its first view.
func (f *mixedRun) hasView() bool {
	sole, ok := f.proxy.rerouter.(*rerouting.Sole)
	return f.proxy.runs && ok && sole.IsServed()
}

// forgetKeysOf accepts that the keys of a server were lost between a time and now.
func (f *mixedRun) forgetKeysOf(host *server, since time.Duration, why *exemption) {
	f.w.Logf("audit", "keys of %s may be missing: %v", f.nameOf(host), why)
	for _, key := range f.keys {
		if f.owner(key) == host {
			f.history.Forget(since, f.w.Now(), key)
		}
	}
}

// began returns the time from which a command that is sent now must see all changes. All writes go through the one proxy, so its near
// cache may only lag after a write whose client has gone.
func (f *mixedRun) began(args []string) time.Duration {
	now := f.w.Now()
	if nearCacheLags.when(f.cached && args[0] == "GET" && now < f.lagsUntil) {
		return now - near.MaxDelay
	}
	return now
}
