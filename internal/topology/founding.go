package topology

import (
	"cmp"
	"strconv"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/remote"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
)

// A fleet that takes over from sidecars has only its list to tell where their keys are. They follow its first plan, and that plan
// outlasts a correction of the list. So the start writes nothing until the servers confirm the list.

// founding is the state of that check.
type founding struct {
	// misplaced is the result of the latest search for keys in the wrong place, or nil. The search is not repeated before searchAfter.
	misplaced   *state.Condition
	searchAfter time.Time
	// confirmed is set if the latest search has found none.
	confirmed bool
	// badgesUntil is zero, or the end of the wait for proxies that show no badge.
	badgesUntil time.Time
	// earlier is the result of findEarlierPool. Once it is set it stays, because a sidecar can lose its connection for a moment.
	earlier *state.Condition
}

// badgeTime is how long a proxy can take to show its badge after its start. The wait must end, because a proxy may never show one.
const badgeTime = 15 * time.Second

// searchPause is the time between two searches, each of which can read all keys.
const searchPause = 5 * time.Second

// rejoinTime is the uptime after which the health checks of all sidecars have found a server again. Servers tell it in whole seconds.
const rejoinTime = 3

// checkFounding returns an obstacle if no server has a record, and the list may not be the one by which their keys were placed. peeked is
// the result of peek.
func (u *startup) checkFounding(peeked []*findings) *state.Condition {
	c, f := u.c, &u.founding
	f.confirmed = false
	if c.set.Fleet == nil || c.set.Fleet.Dissenter == nil {
		return nil
	}
	for _, g := range peeked {
		if g != nil && g.record != nil {
			return nil
		}
	}
	if u.operatorDecides {
		for i, g := range peeked {
			if g != nil && f.misplaced != nil {
				c.servers[i].adopted = adoptData
			}
		}
		return nil
	}
	if o := u.findDissent(peeked); o != nil {
		f.misplaced = nil // or ringmain adopt would accept keys that the operator is not asked about
		return o
	}
	if f.misplaced == nil || !c.world.Now().Before(f.searchAfter) {
		f.misplaced = u.findMisplaced()
		f.searchAfter = c.world.Now().Add(searchPause)
	}
	f.confirmed = f.misplaced == nil
	return f.misplaced
}

// findDissent returns an obstacle if a server does not answer, or has a proxy that places keys in another way.
func (u *startup) findDissent(peeked []*findings) *state.Condition {
	c, f := u.c, &u.founding
	awaitsBadge := false
	for i, g := range peeked {
		s := &c.servers[i]
		switch {
		case s.Name == "":
			continue
		case g == nil && s.node != nil && s.replication == nil:
			waits := s.condition.AsCauseOf(state.NodeWaits)
			waits.Node = s.Name
			return &waits
		case g == nil:
			return &state.Condition{Code: state.NodeSilent, Node: s.Name}
		}
		if u.hasJustStarted(i) {
			return &state.Condition{Code: state.ServerJustStarted}
		}
		list, err := c.callString(i, homeDatabase, "CLIENT", "LIST")
		if err != nil && !remote.IsRefusal(err) {
			return &state.Condition{Code: state.NodeSilent, Node: s.Name}
		}
		if f.earlier = cmp.Or(f.earlier, u.findEarlierPool(i, list)); f.earlier != nil {
			return f.earlier
		}
		host, untold := c.set.Fleet.Dissenter(list)
		if host != "" {
			return &state.Condition{Code: state.ProxyDissents, Address: host, Node: s.Name}
		}
		awaitsBadge = awaitsBadge || untold
	}
	if awaitsBadge && f.badgesUntil.IsZero() {
		f.badgesUntil = c.world.Now().Add(badgeTime)
	}
	if awaitsBadge && c.world.Now().Before(f.badgesUntil) {
		return &state.Condition{Code: state.AwaitsBadge}
	}
	return nil
}

// hasJustStarted reports whether sidecars may have yet to connect to a server.
func (u *startup) hasJustStarted(i int) bool {
	text, err := u.c.callString(i, homeDatabase, "INFO", "server")
	if err != nil {
		return !remote.IsRefusal(err)
	}
	uptime, err := strconv.Atoi(serverinfo.Info(text).Text("uptime_in_seconds"))
	return err == nil && uptime >= 0 && uptime < rejoinTime
}

// findEarlierPool returns an obstacle if a sidecar on a server without a record follows a plan. The server has then lost its data, and
// so has the store. A new pool would lead the sidecars away from their other servers.
func (u *startup) findEarlierPool(i int, clientList string) *state.Condition {
	if !peers.Has(clientList, func(id peers.Identity) bool { return id.Kind == peers.Joined }) {
		return nil
	}
	return &state.Condition{Code: state.PlanLost, Node: u.c.servers[i].Name}
}

// findMisplaced returns an obstacle if a server has a key that the list places on another one.
func (u *startup) findMisplaced() *state.Condition {
	c := u.c
	for i := range c.servers {
		s := &c.servers[i]
		if s.Name == "" {
			continue
		}
		switch own, err := c.hasOnlyOwnKeys(i); {
		case err != nil:
			return &state.Condition{Code: state.KeysUnreadable, Node: s.Name, Detail: err.Error()}
		case !own:
			return &state.Condition{Code: state.KeysMisplaced, Node: s.Name}
		}
	}
	return nil
}
