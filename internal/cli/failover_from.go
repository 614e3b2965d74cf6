package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/kube/even"
)

// origin is the value of --from: a machine, or the address of one server.
type origin string

func (f origin) isMachine() bool { return config.Machine(string(f)) != "" }

// has reports whether the server at an address is meant.
func (f origin) has(address string) bool {
	if f.isMachine() {
		return config.MachineOf(address) == config.Machine(string(f))
	}
	return config.NormalAddress(address) == config.NormalAddress(string(f))
}

// checkKnown returns an error if no pool has a server there. A typo must not look like a machine that can be stopped.
func (f origin) checkKnown(pools []api.PoolState) error {
	var hosts []string
	for _, p := range pools {
		for _, s := range p.Servers {
			for _, address := range s.Addresses() {
				if f.has(address) {
					return nil
				}
				if host := config.MachineOf(address); host != "" {
					hosts = append(hosts, host)
				}
			}
		}
	}
	slices.Sort(hosts)
	if !f.isMachine() {
		return fmt.Errorf("no pool has a server at %.300q: ringmain servers lists the addresses", f)
	}
	return fmt.Errorf("no pool has a server on %q: the hosts are %s", f, printable(strings.Join(slices.Compact(hosts), ", ")))
}

// departure says how a node stands to the servers that are about to stop.
type departure struct {
	// heirs has the replicas that can take over now, if the primary must leave.
	heirs []string
	// stuck says why the node cannot do without these servers, as when its primary stays there.
	// mayPass is set if waiting can change this.
	stuck   string
	mayPass bool
	// left is how many copies in sync the node has without these servers, and lacking says why there are not more.
	left    int
	lacking []string
}

// needsDiskOf returns a clause if the node's primary has yet to write its first file, and only these servers have its writes on disk.
func (n replicatedNode) needsDiskOf(from origin) string {
	if !n.Replication.Unsaved {
		return ""
	}
	why := ""
	for _, r := range n.Replication.Replicas {
		switch {
		case r.State != api.ReplicaInSync:
		case from.has(r.Address):
			why = "its primary " + n.Address + " " + n.Replication.Reason
		case !r.Unsaved:
			return ""
		}
	}
	return why
}

func (s *switcher) departureOf(n replicatedNode, from origin) (d departure) {
	var obstacles, lastResorts []string
	for _, r := range n.Replication.Replicas {
		if from.has(r.Address) {
			continue
		}
		if r.State == api.ReplicaInSync {
			d.left++
		} else {
			d.lacking = append(d.lacking, n.unfit(r))
		}
		switch why, mayPass := s.obstacle(n, r); {
		case why != "":
			obstacles = append(obstacles, why)
			d.mayPass = d.mayPass || mayPass
		case r.LastResort:
			lastResorts = append(lastResorts, r.Address)
		default:
			d.heirs = append(d.heirs, r.Address)
		}
	}
	if len(d.heirs) == 0 && (!d.mayPass || s.isOverdue()) {
		d.heirs = lastResorts
	}
	switch {
	case !from.has(n.Address):
		d.left++
		d.heirs, d.stuck, d.mayPass = nil, cmp.Or(n.unsettled(), n.needsDiskOf(from)), true
	case len(d.heirs) > 0:
	case len(obstacles) > 0:
		d.stuck = joinReasons(obstacles)
	case len(n.Replication.Replicas) == 0:
		d.stuck = "it has no replica. Give it one on another machine"
	default:
		d.stuck = "all its replicas are there, too. Give it one on another machine"
	}
	return d
}

// vacate moves all primaries away from a machine or a server. It fails if one stays.
func (s *switcher) vacate(ctx context.Context, from origin) error {
	var departures []departure // like s.nodes
	err := s.run(ctx, func(ctx context.Context) (done bool, awaited string, err error) {
		if err := from.checkKnown(s.known); err != nil {
			return false, "", err
		}
		departures = make([]departure, len(s.nodes))
		choices := make([]even.Node, len(s.nodes))
		for i, n := range s.nodes {
			choices[i] = n.choice(n.Address)
			if !slices.ContainsFunc(n.Addresses(), from.has) {
				continue
			}
			d := s.departureOf(n, from)
			switch departures[i] = d; {
			case len(d.heirs) > 0:
				choices[i] = n.choice(d.heirs...)
			case d.stuck != "" && d.mayPass:
				awaited = cmp.Or(awaited, fmt.Sprintf("node %s: %s", n, d.stuck))
			case d.stuck == "" && d.left < max(2, n.Replication.MinCopies) && len(d.lacking) > 0:
				awaited = cmp.Or(awaited, fmt.Sprintf("node %s: %s", n, joinReasons(d.lacking)))
			}
		}
		if hasAsked, err := s.promote(ctx, even.Primaries(choices)); hasAsked {
			return false, "", err
		}
		if awaited == "" || s.isOverdue() {
			return true, "", nil
		}
		return false, awaited, nil
	})
	if err != nil {
		return err
	}
	s.warnOfDisks(ctx)
	return s.reportDepartures(from, departures)
}

// reportDepartures says what a stop of the servers would mean now.
func (s *switcher) reportDepartures(from origin, departures []departure) error {
	var stuck, refusing, alone []string
	next := ""
	for i, n := range s.nodes {
		switch d := departures[i]; {
		case d.stuck != "":
			s.say("%s: still needs %s: %s", n, from, d.stuck)
			stuck = append(stuck, n.String())
			if d.mayPass {
				next = fmt.Sprintf(". Waited %v: see ringmain status, and run this again, or with a longer --wait", s.patience)
			}
		case d.left == 0: // it has no server there
		case d.left < n.Replication.MinCopies:
			refusing = append(refusing, n.String())
		case d.left == 1:
			alone = append(alone, n.String())
		}
	}
	if len(refusing) > 0 {
		s.say("warning: without %s, %s will refuse writes, for lack of the copies that min_copies requires", from, nameNodes(refusing))
	}
	if len(alone) > 0 {
		s.say("note: without %s, %s will have only one copy", from, nameNodes(alone))
	}
	if others := s.otherPrimaries(from); len(others) > 0 {
		s.say("warning: this command does not cover %s, which will stop with %s", nameNodes(others), from)
	}
	if live, all := s.raftMembers(); from.isMachine() && live < all && live <= all/2+1 {
		s.say("warning: only %d of %d Raft members are live. If one of these stops with %s, the nodes with a server there stop, too", live, all, from)
	}
	if len(stuck) > 0 {
		return fmt.Errorf("%s is still needed by %s%s", from, printable(nameNodes(stuck)), next)
	}
	subject := "no primary"
	if s.pool != "" {
		subject += " of " + strings.TrimSuffix(s.pool+"/"+s.node, "/")
	}
	s.say("%s has %s", from, subject)
	return nil
}

// otherPrimaries returns the nodes that are served from there, and are outside the command's limit or in pools without replicas.
func (s *switcher) otherPrimaries(from origin) (names []string) {
	for _, p := range s.known {
		for _, n := range p.Servers {
			isCovered := s.covers(p.Name, n.Node) && n.Replication != nil
			if from.has(n.Address) && !isCovered && !n.Replica && n.State == "up" {
				names = append(names, p.Name+"/"+n.Node)
			}
		}
	}
	return names
}

// raftMembers counts the members that run the fleet's store. Both numbers are 0 if this proxy is none of several.
func (s *switcher) raftMembers() (live, all int) {
	for _, p := range s.known {
		if p.Fleet == nil || p.Fleet.Expected < 2 {
			continue
		}
		for _, m := range p.Fleet.Members {
			if m.State == api.MemberLive {
				live++
			}
		}
		return live, p.Fleet.Expected
	}
	return 0, 0
}
