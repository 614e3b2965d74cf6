package findings

import (
	"fmt"
	"slices"

	"ringmain/internal/api"
	"ringmain/internal/wording"
)

// diagnoseClocks reports the servers whose clocks differ from this proxy's. One finding covers all pools and quorums, because they share
// machines.
func diagnoseClocks(r *Reading) []Finding {
	clocks, servers := wrongClocksIn(r)
	if len(clocks) == 0 {
		return nil
	}
	f := Finding{Level: LevelWarning, Kind: KindClock, Text: wording.Sentence(clocks[0].Clause())}
	for _, c := range clocks {
		f.Addresses = append(f.Addresses, c.Address)
	}
	if len(clocks) > 1 {
		f.Text = fmt.Sprintf("The clocks of the servers at %s differ from the proxy's.", wording.Enumerate(f.Addresses))
		f.todo = say(clocks[0].Clause()).sentence("for example, ")
	}
	differsFromFirst := func(c api.WrongClock) bool {
		const rounding = 2 // seconds
		difference := c.AheadSeconds - clocks[0].AheadSeconds
		return difference > rounding || difference < -rounding
	}
	if len(clocks) > 1 && len(clocks) >= servers && !slices.ContainsFunc(clocks, differsFromFirst) {
		f.todo = join(f.todo, say("All servers agree, so the proxy's own clock is probably the wrong one."))
	}
	f.todo = join(f.todo, say("Keys with a TTL can end early or late, as after a failover or a restore."), say(api.ClockAdvice))
	return []Finding{f}
}

// wrongClocksIn returns the wrong clocks of all pools and quorums, and the number of all their servers.
func wrongClocksIn(r *Reading) (clocks []api.WrongClock, servers int) {
	for _, p := range r.Pools {
		clocks = append(clocks, p.WrongClocks...)
		servers += countServers(p)
	}
	for _, q := range r.Quorums {
		servers += len(q.Servers)
		for _, s := range q.Servers {
			if s.ClockAheadSeconds != 0 {
				clocks = append(clocks, api.WrongClock{Address: s.Node, AheadSeconds: s.ClockAheadSeconds})
			}
		}
	}
	return clocks, servers
}
