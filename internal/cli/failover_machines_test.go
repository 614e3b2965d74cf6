package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"ringmain/internal/api"
)

// fakeMachines has pools whose failovers take effect.
type fakeMachines struct {
	mu       sync.Mutex
	pools    []api.PoolState
	switches []string
	// lateReadings is how many more readings show the replicas that are late.
	lateReadings int
}

// newFakeMachines takes nodes such as "main/a m1:1 m2:1=out", with the primary first. After = follows a state, or what else is special.
func newFakeMachines(nodes ...string) *fakeMachines {
	f := &fakeMachines{lateReadings: 2}
	for _, line := range nodes {
		words := strings.Fields(line)
		pool, node, _ := strings.Cut(words[0], "/")
		if len(f.pools) == 0 || f.pools[len(f.pools)-1].Name != pool {
			f.pools = append(f.pools, api.PoolState{Name: pool})
		}
		p := &f.pools[len(f.pools)-1]
		r := &api.Replication{MinCopies: 1}
		s := api.ServerState{Node: node, State: "up", Replication: r}
		for i, word := range words[1:] {
			address, mark, _ := strings.Cut(word, "=")
			replica := api.Replica{Address: address, State: api.ReplicaInSync, LastResort: mark == "priority0", Zone: mark}
			switch mark {
			case "out", "late":
				replica.State = api.ReplicaOut
			case "down":
				s.State = "down"
			case "cache":
				s.Replication = nil
			case "outdated":
				p.View = &api.View{}
			case "2of3", "3of3", "4of5":
				p.Fleet = &api.FleetState{StoreAnswers: true, Expected: int(mark[3] - '0'), Members: []api.Member{{State: api.MemberGone}}}
				p.Fleet.Members = append(p.Fleet.Members, slices.Repeat([]api.Member{{State: api.MemberLive}}, int(mark[0]-'0'))...)
			case "min2":
				r.MinCopies = 2
			case "configured":
				r.Configured = address
			case "older":
				r.Risks = []api.Risk{{Address: address, Kind: api.RiskWeaker, Aspect: "version"}}
			case "unproven":
				r.Risks = []api.Risk{{Address: address, Kind: api.RiskUnproven, Text: "may have skipped commands"}}
			}
			if i == 0 {
				s.Address = address
			} else {
				r.Replicas = append(r.Replicas, replica)
			}
		}
		p.Servers = append(p.Servers, s)
	}
	return f
}

func (f *fakeMachines) each(visit func(name string, s *api.ServerState, r *api.Replica)) {
	for _, p := range f.pools {
		for i := range p.Servers {
			if s := &p.Servers[i]; s.Replication != nil {
				for k := range s.Replication.Replicas {
					visit(p.Name+"/"+s.Node, s, &s.Replication.Replicas[k])
				}
			}
		}
	}
}

func (f *fakeMachines) read() []api.PoolState {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.lateReadings--
	f.each(func(_ string, _ *api.ServerState, r *api.Replica) {
		if r.Zone == "late" && f.lateReadings < 0 {
			r.State = api.ReplicaInSync
		}
	})
	return f.pools
}

func (f *fakeMachines) failOver(_ context.Context, pool, node string, request api.Failover) (result api.FailedOver, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	err = api.Refused("unexpected request %v", request)
	f.each(func(name string, s *api.ServerState, r *api.Replica) {
		switch {
		case name != pool+"/"+node || r.Address != request.To || s.Address != request.From || request.Force || r.State != api.ReplicaInSync:
		case r.Zone == "full":
			err = api.Refused("the server at %s is full", r.Address)
		default:
			s.Address, r.Address = r.Address, s.Address
			f.switches = append(f.switches, fmt.Sprint(node, ">", s.Address))
			result, err = api.FailedOver{Done: true, Former: r.Address, Primary: s.Address}, nil
		}
	})
	return result, err
}

func TestFailoverByMachines(t *testing.T) {
	ring := []string{"main/a m1:1 m2:1", "main/b m2:2 m3:2", "main/c m3:3 m1:3"}
	two := []string{"main/a m1:1 m2:1", "rest/b m1:2 m2:2"}
	for _, c := range []struct {
		name, args string
		nodes      []string
		code       int
		switches   string
		says       string
	}{
		{"a machine is vacated", "--from M1.", ring, ExitOK, "a>m2:1",
			"main/a: the primary is m2:1, in place of m1:1\nnote: without M1., nodes main/a, main/c will have only one copy\nM1. has no primary\n"},
		{"the rest stays even", "--from m1", []string{"main/a m1:1 m2:1 m3:1", "main/b m1:2 m2:2 m3:2", "main/c m2:3 m3:3", "main/d m2:4 m3:4"},
			ExitOK, "a>m3:1 b>m3:2", "m1 has no primary"},
		{"a neighbour is no heir", "--from m1", []string{"main/a m1:1 m1:2 m2:1", "main/b m2:2 m1:3"}, ExitOK, "a>m2:1", ""},
		{"no primary is there", "--from m2", two, ExitOK, "", "m2 has no primary"},
		{"a typo", "--from m4", ring, ExitError, "", `no pool has a server on "m4": the hosts are m1, m2, m3`},
		{"a wrong port", "--from m1:9", ring, ExitError, "", `no pool has a server at "m1:9"`},
		{"a wrong pool", "nosuch --balance", ring, ExitError, "", `there is no pool "nosuch": use main`},
		{"all pools", "--from m1", two, ExitOK, "a>m2:1 b>m2:2", ""},
		{"one pool", "rest --from m1", two, ExitOK, "b>m2:2", "does not cover node main/a, which will stop with m1\nm1 has no primary of rest\n"},
		{"one node", "a --from m1", two, ExitOK, "a>m2:1", "m1 has no primary of main/a"},
		{"one node, to a server", "a --from m1 --to m2:1", two, ExitOK, "a>m2:1", "in place of m1:1"},
		{"one server", "--from m1:2", two, ExitOK, "b>m2:2", "m1:2 has no primary"},
		{"IPv6", "--from [FD00:0::1]", []string{"main/a [fd00::1]:1 [fd00::2]:1"}, ExitOK, "a>[fd00::2]:1", ""},
		{"a cache", "--from m1", []string{"cache/x m1:5=cache", "main/a m2:1 m3:1"}, ExitOK, "", "does not cover node cache/x"},
		{"only caches", "--from m1", []string{"cache/x m1:5=cache"}, ExitError, "", "no pool has replicas"},
		{"no replica", "--from m1", []string{"main/a m1:1", "main/b m1:2 m2:2"}, ExitError, "b>m2:2", "main/a: still needs m1: it has no replica"},
		{"all copies there", "--from m1", []string{"main/a m1:1 m1:2"}, ExitError, "", "all its replicas are there"},
		{"a replica is out", "--from m1 --wait 0", []string{"main/a m1:1 m2:1=out"}, ExitError, "", "replica m2:1 is out"},
		{"a replica is unproven", "--from m1 --wait 0", []string{"main/a m1:1 m2:1=unproven"}, ExitError, "", "may have skipped"},
		{"a replica catches up", "--from m1", []string{"main/a m1:1 m2:1=late"}, ExitOK, "a>m2:1", ""},
		{"a second copy catches up", "--from m1", []string{"main/a m2:1=min2 m1:1 m3:1=late"}, ExitOK, "", "!warning"},
		{"too few copies stay", "--from m1", []string{"main/a m2:1=min2 m1:1"}, ExitOK, "", "node main/a will refuse writes"},
		{"the majority is at stake", "--from m1", []string{"main/a m2:1=2of3 m1:1"}, ExitOK, "", "warning: only 2 of 3 Raft members are live"},
		{"a member has been replaced", "--from m1", []string{"main/a m2:1=3of3 m1:1"}, ExitOK, "", "!warning"},
		{"another member can stop", "--from m1", []string{"main/a m2:1=4of5 m1:1"}, ExitOK, "", "!warning"},
		{"a node is down", "--from m1 --wait 0", []string{"main/a m2:1=down m1:1"}, ExitError, "", "still needs m1: it is down"},
		{"the proxy is cut off", "--from m1 --wait 0", []string{"main/a m2:1=outdated m1:1"}, ExitError, "", "present plan"},
		{"another heir after a refusal", "--from m1", []string{"main/a m1:1 m2:1=full m3:1", "main/b m3:2 m2:2"}, ExitOK, "a>m3:1", ""},
		{"refusals end", "--from m1", []string{"main/a m1:1 m2:1=full"}, ExitError, "", "m2:1 is full"},
		{"priority 0 is avoided", "--from m1", []string{"main/a m1:1 m2:1=priority0 m3:1", "main/b m3:2 m2:2"}, ExitOK, "a>m3:1", ""},
		{"priority 0 is the last resort", "--from m1", []string{"main/a m1:1 m2:1=priority0"}, ExitOK, "a>m2:1", ""},

		{"even already", "--balance", ring, ExitOK, "", "primaries, as before: 1 on m1, 1 on m2, 1 on m3\n"},
		{"even across pools", "--balance", []string{"main/a m1:1 m2:1", "rest/b m1:2 m2:2=configured"}, ExitOK, "b>m2:2", "primaries: 1 on m1, 1 on m2\n"},
		{"a machine comes back", "--balance", []string{"main/a m2:1 m1:1=late", "main/b m2:2 m3:2", "main/c m3:3 m1:3=late"}, ExitOK, "a>m1:1", ""},
		{"a machine stays away", "--balance --wait 0", []string{"main/a m2:1 m1:1=out", "main/b m2:2 m3:2"}, ExitOK, "b>m3:2", "0 on m1"},
		{"a machine is missed", "--balance --wait 0", []string{"main/a m2:1 m1:1=out", "main/b m2:2 m3:2", "main/c m2:3 m3:3"},
			ExitError, "b>m3:2", "main/a: replica m1:1 is out"},
		{"an upgrade is under way", "--balance", []string{"main/a m1:1=older m2:1", "main/b m1:2 m2:2=priority0"}, ExitOK, "", "same version"},

		{"balance with from", "--balance --from m1", ring, ExitUsage, "", "leave out"},
		{"to the same machine", "a --from m1 --to m1:2", ring, ExitUsage, "", "another machine"},
		{"to without a node", "--from m1 --to m2:1", ring, ExitUsage, "", "missing argument NODE"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFakeMachines(c.nodes...)
			startAPI(t, &fakeOperator{machines: f}, token, token)
			code, stdout, stderr := callHere(t, append([]string{"failover"}, strings.Fields(c.args)...)...)
			text, isAbsent := strings.CutPrefix(c.says, "!")
			if code != c.code || !slices.Equal(f.switches, strings.Fields(c.switches)) || strings.Contains(stdout+stderr, text) == isAbsent {
				t.Errorf("exit code %d, switches %v, output:\n%s%s", code, f.switches, stdout, stderr)
			}
		})
	}
}
