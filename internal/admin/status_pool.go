package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/admin/api"
	"ringmain/internal/pools/move"
	"ringmain/router"
)

// poolFindings collects the findings about a pool.
type poolFindings struct {
	api.PoolState
	list []finding
}

// diagnosePool is the part of diagnose for the pool p of the reading r.
func diagnosePool(before, r *reading, p api.PoolState) []finding {
	d := &poolFindings{PoolState: p}
	d.checkStates()
	d.checkCopies()
	d.checkMemory(before, r)
	d.checkSpeed(r)
	d.checkData(r.at)
	d.checkFleet()
	d.checkMove(r)
	if len(p.Recorded) > 0 {
		text := fmt.Sprintf("Pool %s is not managed, but has the record of a managed pool on %s.", p.Name, enumerate(p.Recorded))
		d.add(levelWarning, "recorded", text, sentence(api.RecordAdvice))
		d.list[len(d.list)-1].Nodes = p.Recorded
	}
	if c := p.Cluster; c != nil && c.HashSlots < router.HashSlots {
		d.add(levelCritical, "hash_slots", fmt.Sprintf("%d hash slots of pool %s have no primary.", router.HashSlots-c.HashSlots, p.Name), "Run `redis-cli --cluster check`.")
	}
	return d.list
}

func (d *poolFindings) add(l level, kind, text, action string) {
	d.list = append(d.list, finding{Level: l, Kind: kind, Pool: d.Name, Text: text, Action: action})
}

// addFor adds a finding if there are servers for which is returns true. text follows their names and "is" or "are". In it,
// {it|them} and {its|their} follow their number. action gets the first of the servers that has a problem of its own, if any.
func (d *poolFindings) addFor(l level, kind, text string, action func(api.ServerState) string, is func(api.ServerState) bool) {
	servers := slices.DeleteFunc(slices.Clone(d.Servers), func(s api.ServerState) bool { return !is(s) })
	if len(servers) == 0 {
		return
	}
	subject, words := fmt.Sprintf("Server %s of pool %s is ", servers[0].Node, d.Name), singular
	switch n := len(servers); {
	case n > 1 && n == len(d.Servers):
		subject, words = fmt.Sprintf("All %d servers of pool %s are ", n, d.Name), plural
	case n > 1:
		subject, words = fmt.Sprintf("Servers %s of pool %s are ", enumerate(nodesOf(servers)), d.Name), plural
	}
	d.add(l, kind, subject+words.Replace(text), action(servers[max(0, slices.IndexFunc(servers, isAtFault))]))
	d.list[len(d.list)-1].Nodes = nodesOf(servers)
}

var (
	singular = strings.NewReplacer("{it|them}", "it", "{its|their}", "its")
	plural   = strings.NewReplacer("{it|them}", "them", "{its|their}", "their")
)

// isAtFault is false if a server is refused because of its fleet, as for lack of a permit.
func isAtFault(s api.ServerState) bool { return !strings.HasPrefix(s.Reason, "cannot be used") }

func nodesOf(servers []api.ServerState) (nodes []string) {
	for _, s := range servers {
		nodes = append(nodes, s.Node)
	}
	return nodes
}

func (d *poolFindings) checkStates() {
	repair := func(s api.ServerState) string {
		if strings.Contains(s.Reason, "ringmain ") || !isAtFault(s) { // it names a command, or there is nothing to bring back
			return sentence("server " + s.Node + " " + s.Reason)
		}
		name := s.Node
		if name != s.Address {
			name += " (" + cmp.Or(s.Address, "no address") + ")"
		}
		text := sentence("server " + name + " " + cmp.Or(s.Reason, "is down"))
		if s.Unusable != nil {
			return text + " The fleet still uses it: check the server, and this proxy's connection to it."
		}
		return text + " Bring it back: Ringmain then uses it again by itself."
	}
	down := "down: commands on {its|their} keys fail."
	if d.OnNodeDown == "wait" {
		down = "down: commands on {its|their} keys wait for {it|them}, up to `timeouts.wait`."
	}
	d.addFor(levelCritical, "down", down, repair, func(s api.ServerState) bool { return s.State == "down" && !s.Replica })
	d.addFor(levelWarning, "rerouted", "out: the other servers stand in for {it|them}.", repair, func(s api.ServerState) bool {
		return s.Word() == "rerouted" && !strings.HasPrefix(s.Reason, "is no longer drained")
	})
	d.addFor(levelWarning, "replica_down", "down: {its|their} reads go to other servers.", repair, func(s api.ServerState) bool { return s.State == "down" && s.Replica })
	d.addFor(levelNotice, "drained", "drained.",
		func(s api.ServerState) string {
			return fmt.Sprintf("After the maintenance, run `ringmain undrain %s/%s`.", d.Name, s.Node)
		},
		func(s api.ServerState) bool { return s.Word() == "drained" })
	d.addFor(levelNotice, "starting", "not in use yet.", func(api.ServerState) string { return "" }, func(s api.ServerState) bool { return s.State == "starting" })
	if len(d.Servers) == 0 {
		d.add(levelCritical, "no_servers", "Pool "+d.Name+" has no servers.", "Run `ringmain check --servers`.")
	}
}

// checkMemory leaves out servers that evict keys, because a cache is meant to be full.
func (d *poolFindings) checkMemory(before, r *reading) {
	uses := func(s api.ServerState, part float64) bool {
		return r.servers[api.Server{Pool: d.Name, Node: s.Node}].Reaches(part)
	}
	full := func(s api.ServerState) bool {
		name := api.Server{Pool: d.Name, Node: s.Node}
		return !s.Replica && (r.servers[name].oom > before.servers[name].oom || uses(s, 1))
	}
	action := func(s api.ServerState) string {
		if r.servers[api.Server{Pool: d.Name, Node: s.Node}].EvictsAnyKey() {
			return "Raise `maxmemory` or add a server."
		}
		return "Raise `maxmemory` or add a server. In a cache, set `maxmemory-policy allkeys-lru`."
	}
	d.addFor(levelCritical, "full", "full: writes fail with OOM.", action, full)
	d.addFor(levelWarning, "nearly_full", "nearly full, with no evictions to make room.", action, func(s api.ServerState) bool { return !s.Replica && !full(s) && uses(s, nearlyFull) })
}

func (d *poolFindings) checkFleet() {
	switch {
	case d.View != nil && d.View.PermitSeconds <= 0:
		d.add(levelCritical, "not_served", "This proxy does not serve pool "+d.Name+".",
			sentence(cmp.Or(d.Trouble, "check that it reaches the servers, and that a member of its fleet reaches the `topology.store`")))
	case strings.HasPrefix(d.Trouble, "the pool waits"):
		d.add(levelCritical, "waits", "Pool "+d.Name+" waits for you.", sentence(d.Trouble))
	case d.Trouble != "":
		d.add(levelWarning, "trouble", "Pool "+d.Name+" does not reroute.", sentence(d.Trouble))
	}
	f := d.Fleet
	if f == nil {
		return
	}
	live, silent := 0, []string{}
	for _, m := range f.Members {
		switch m.State {
		case api.MemberLive:
			live++
		case api.MemberSilent:
			silent = append(silent, m.Name)
		}
	}
	switch {
	case !f.StoreAnswers:
		action := "Check the `topology.store`."
		if f.Expected > 0 {
			action = fmt.Sprintf("At least %d of its %d members must run and reach each other.", f.Expected/2+1, f.Expected)
		}
		d.add(levelWarning, "store_silent", "The fleet of pool "+d.Name+" has lost its store: it cannot react if a server fails.", action)
	case live < f.Expected:
		d.add(levelWarning, "members", fmt.Sprintf("Only %d of %d members in the fleet of pool %s are live.", live, f.Expected, d.Name), "Start the others: the store needs a majority.")
	case len(silent) > 0:
		d.add(levelNotice, "members", fmt.Sprintf("The fleet of pool %s has no news from %s.", d.Name, enumerate(silent)), "This is normal while a member restarts or leaves.")
	}
}

func (d *poolFindings) checkMove(r *reading) {
	switch s := d.Move; {
	case s.Active() && s.Phase == move.Searching:
		d.add(levelNotice, "move", "Pool "+d.Name+" is being searched for strays.", "Nothing to do: `ringmain move "+d.Name+"` can slow or cancel it.")
	case s.Active():
		text, action := "Keys of pool "+d.Name+" are moving.", cmp.Or(sentence(s.Note), "Nothing to do: `ringmain move "+d.Name+"` can slow or cancel it.")
		if s.Change != "" { // a follower knows no details
			text, action = fmt.Sprintf("Keys of pool %s are moving: %.0f %% done.", d.Name, 100*s.Progress()), "Change: "+s.Change+". "+action
		}
		d.add(levelNotice, "move", text, action)
	case d.Unconfirmed:
		d.add(levelWarning, "unconfirmed", "A change of pool "+d.Name+" waits for your confirmation.", sentence(d.Outlook))
	case d.Retries:
		d.add(levelNotice, "move_waits", "A change of the servers of pool "+d.Name+" is waiting.", sentence(d.Outlook))
	case s != nil && s.Phase == move.Failed && (d.Outlook != "" || r.at.Sub(s.Since) < historySpan):
		d.add(levelWarning, "move_failed", fmt.Sprintf("The latest move in pool %s (%s) has failed.", d.Name, s.Change), sentence(cmp.Or(s.Note, d.Outlook)))
	case d.Outlook != "" || d.Differs != "":
		d.add(levelNotice, "list", "Pool "+d.Name+" does not use the servers in this proxy's configuration.", strings.TrimSpace(sentence(d.Differs)+" "+sentence(d.Outlook)))
	}
}
