package proxy

import (
	"cmp"
	"strconv"

	"ringmain/internal/command"
	"ringmain/proxy/fanout"
	"ringmain/proxy/local"
	"ringmain/proxy/pubsub"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// info executes INFO. The reply combines what Ringmain itself knows with the answers of all event loops and, if
// necessary, of all servers. If some servers do not answer, the reply names them.
func (s *Session) info(cmd *command.Command, r *resp.Request, size int) (done bool) {
	if len(r.Args) > maxSections {
		s.Fail("ERR too many sections in one request, at most " + strconv.Itoa(maxSections))
		return true
	}
	sections := make([]string, 0, len(r.Args)-1)
	for _, arg := range r.Args[1:] {
		sections = append(sections, string(arg))
	}
	if s.Tenant() != nil {
		sections = local.TenantSections(sections)
	}
	if _, needsLoops := local.InfoNeeds(sections); !needsLoops {
		s.infoFrom(s.OpenLocalSlot(), cmd, sections, nil)
		return true
	}
	return session.QueryLoops(&s.Session, (*session.Loop).InfoCounts, func(seq uint64, counts []*local.Counts, _ bool) {
		sum := &local.Counts{}
		for _, c := range counts {
			sum.Add(c)
		}
		s.infoFrom(seq, cmd, sections, sum)
	})
}

// infoFrom does the second part of INFO: it asks the servers if necessary, and sends the reply. counts is the sum of
// the answers of all loops, or nil if INFO does not need these answers.
func (s *Session) infoFrom(seq uint64, cmd *command.Command, sections []string, counts *local.Counts) {
	view := &local.View{Counts: counts, Servers: s.core.serverStates()}
	reply := func() []byte { return s.core.Local.AppendInfo(nil, s.Client().Protocol, sections, view) }
	if needsServers, _ := local.InfoNeeds(sections); !needsServers || s.Tenant() != nil {
		s.Reply(seq, reply(), true)
		return
	}
	places := s.core.Servers.Snapshot().AllPlaces(s.Scope())
	listening := s.core.channels.Counts()
	view.Channels, view.Patterns = listening.Names(places.First, pubsub.Channel), listening.Names(places.First, pubsub.Pattern)
	view.ShardChannels = listening.Names(places.First, pubsub.Shard)
	fanout.Info(&s.Session, seq, cmd, view, local.InfoShowsReplicas(sections), reply)
}

// serverStates returns the state of each server and replica for INFO. It leaves out unused server slots, and the servers of
// pools that were removed or replaced.
func (c *Core) serverStates() []local.ServerState {
	var states []local.ServerState
	for i, n := range c.Servers.Servers() {
		server, replica := c.Backends[i], c.Servers.IsReplica(int32(i))
		if n.Closed() || replica && n.Address() == "" || !replica && !c.Servers.Snapshot().Has(int32(i)) {
			continue
		}
		states = append(states, local.ServerState{Index: i, Pool: server.Pool, Name: n.Name(), Address: cmp.Or(n.Address(), server.Address), Replica: replica, Down: n.Down(),
			Version: server.Facts.Version(), InFlight: n.InFlight()})
	}
	return states
}

// maxSections is the maximum number of arguments of INFO. There are about twenty different sections.
const maxSections = 100
