package proxy

import (
	"cmp"
	"strconv"

	"ringmain/internal/command"
	"ringmain/proxy/fanout"
	"ringmain/proxy/local"
	"ringmain/proxy/multi"
	"ringmain/proxy/pubsub"
	"ringmain/resp"
)

// info executes INFO. The reply combines what Ringmain itself knows with the answers of all event loops and, if
// necessary, of all servers. If some servers do not answer, the reply names them.
func (s *Session) info(cmd *command.Command, r *resp.Request, size int) (done bool) {
	if len(r.Args) > maxSections {
		s.Fail(errSections)
		return true
	}
	sections := s.infoSections(r.Args)
	if _, needsLoops := local.InfoNeeds(sections); !needsLoops {
		s.infoFrom(s.OpenLocalSlot(), cmd, sections, nil)
		return true
	}
	return s.QueryCounts(func(seq uint64, sum *local.Counts) { s.infoFrom(seq, cmd, sections, sum) })
}

// infoSections returns the sections that the client gets for a request.
func (s *Session) infoSections(args [][]byte) []string {
	sections := make([]string, 0, len(args)-1)
	for _, arg := range args[1:] {
		sections = append(sections, string(arg))
	}
	if s.Tenant() != nil {
		return local.TenantSections(sections)
	}
	return sections
}

// infoFrom does the second part of INFO: it asks the servers if necessary, and sends the reply. counts is the sum of
// the answers of all loops, or nil if INFO does not need these answers.
func (s *Session) infoFrom(seq uint64, cmd *command.Command, sections []string, counts *local.Counts) {
	if view, reply := s.infoView(sections, counts); view == nil {
		s.Reply(seq, reply(), true)
	} else {
		fanout.Info(&s.Session, seq, cmd, view, local.InfoShowsReplicas(sections), reply)
	}
}

// infoSteps is infoFrom for a transaction.
func (s *Session) infoSteps(tx *multi.Transaction, args [][]byte) fanout.Steps {
	if len(args) > maxSections {
		return fanout.FailedSteps(errSections)
	}
	view, reply := s.infoView(s.infoSections(args), tx.Counts)
	if view == nil {
		return fanout.Steps{Reply: func([][]byte) []byte { return reply() }}
	}
	return fanout.InfoSteps(&s.Session, tx.Place, view, reply)
}

// infoView returns the function that formats the reply to INFO. Unless view is nil, view.Totals must be set first.
func (s *Session) infoView(sections []string, counts *local.Counts) (view *local.View, reply func() []byte) {
	v := &local.View{Counts: counts, Servers: s.core.serverStates(), Master: s.Client().Master(s)}
	reply = func() []byte { return s.core.Local.AppendInfo(nil, s.Client().Protocol, sections, v) }
	if needsServers, _ := local.InfoNeeds(sections); !needsServers || s.Tenant() != nil {
		return nil, reply
	}
	places := s.core.Servers.Snapshot().AllPlaces(s.Scope())
	if places.Refuge != 0 {
		v.Cache = places.Pool
		v.RefusesTags = s.core.RefusesSymfonyTags()
	}
	listening := s.core.channels.Counts()
	v.Channels, v.Patterns = listening.Names(places.First, pubsub.Channel), listening.Names(places.First, pubsub.Pattern)
	v.ShardChannels = listening.Names(places.First, pubsub.Shard)
	return v, reply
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

var errSections = "ERR too many sections in one request, at most " + strconv.Itoa(maxSections)
