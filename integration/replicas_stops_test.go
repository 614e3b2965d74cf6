package integration

import (
	"strings"
	"testing"

	"ringmain/internal/testkit/tier"
)

// setPriority announces the stop of a server with 0, and takes that back with any other value.
func (s *nodeServer) setPriority(value int) {
	s.t.Helper()
	_, err := s.Do("CONFIG", "SET", "replica-priority", value)
	succeed(s.t, err)
}

// awaitStopping waits until ringmain servers shows one of these servers as out, because it has announced its stop.
func (p *replicatedPool) awaitStopping(servers ...*nodeServer) (out *nodeServer) {
	p.t.Helper()
	p.await("a server is out, because it is about to stop", func() bool {
		for _, state := range p.present()[0].http.poolState(p.t).Servers {
			for _, s := range servers {
				replica := state.Replication.Replicas[0]
				if state.State == "up" && replica.Address == s.Addr() && strings.HasPrefix(replica.Reason, "is about to stop") {
					out = s
				}
			}
		}
		return out != nil
	})
	return out
}

func TestServersThatAnnounceTheirStopLeaveOneAfterTheOther(t *testing.T) {
	tier.Long(t)
	withSoleProxyFirst(t, func(t *testing.T, proxies proxyCount) {
		p := startReplicated(t, proxies, []int{2}, "hand_over: true", "reads: any")
		n := p.nodes[0]
		p.undisturbed("both servers announce their stop", func() {
			for _, s := range n.servers {
				s.setPriority(0)
			}
			first := p.awaitStopping(n.servers...)
			last := n.servers[0]
			if last == first {
				last = n.servers[1]
			}
			first.restartEmpty()
			p.awaitStopping(last)
			last.crash()
			p.await("the node goes on", func() bool { return acceptsWrites(p.last()) })
			last.restartEmpty()
			p.awaitInSync()
		})
	})
}
