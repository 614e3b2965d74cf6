package session

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/metric"
)

// Waits for a failed or silent server are counted when they end, see backend.Server.CountWait.

// countWaited is called when the reply in a slot with a keptRequest is complete, after the time took.
func (s *Session) countWaited(sl *slot, took time.Duration) {
	switch k := sl.kept; {
	case k.culprit != nil:
		k.culprit.CountWait(s.Loop.Elapsed()-k.since, waitEndOf(sl.result))
	case took >= k.options.Request && !k.mayKeepBusy && !k.blocks: // the reply was awaited
		server := s.likeliestServer(k.servers) // INFO, for one, also succeeds without a server
		if server == nil || !server.Down() {
			server = s.Loop.Servers.Latest().Server
		}
		if server != nil && waitEndOf(sl.result) == metric.WaitServed {
			server.CountWait(took, metric.WaitServed)
		}
	}
}

// countWait counts the wait of the current command, which ends without a reply slot. o may be nil.
func (o *outage) countWait(end metric.WaitEnd) {
	if o != nil && o.since != 0 && o.culprit != nil {
		o.culprit.CountWait(o.s.Loop.Elapsed()-o.since, end)
		o.culprit = nil
	}
}

// culpritOf returns the server that has failed a command, or else the likeliest one. Servers of other pools can share its bit.
func (s *Session) culpritOf(k *keptRequest) *backend.Server {
	for number, server := range s.Loop.Servers.Servers() {
		if k.servers&serverBit(int32(number)) != 0 && k.hasFailedAt(server) {
			return server
		}
	}
	return s.likeliestServer(k.servers)
}

// likeliestServer is likeliest for the loop's servers. It returns nil if the set is empty.
func (s *Session) likeliestServer(set uint64) *backend.Server {
	servers := s.Loop.Servers.Servers()
	if number := likeliest(servers, set); number >= 0 {
		return servers[number]
	}
	return nil
}

func waitEndOf(result metric.Result) metric.WaitEnd {
	if result == metric.ResultClusterDown || result == metric.ResultUncertain {
		return metric.WaitFailed
	}
	return metric.WaitServed
}
