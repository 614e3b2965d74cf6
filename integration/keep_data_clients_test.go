package integration

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/testkit/tier"
)

// keepWritingUnseen writes five times a second, so that CLIENT LIST only shows a PING. Its connections have a name.
func keepWritingUnseen(t *testing.T, s *redistest.Server, reconnects bool) (stop func()) {
	done := make(chan struct{})
	visit := func() (again bool) {
		c, err := s.Dial()
		if err != nil {
			t.Error(err)
			return false
		}
		defer c.Close()
		_, _ = c.Do("CLIENT", "SETNAME", "shop")
		for {
			_ = c.Send("INCR", "direct")
			_, _ = c.Do("PING")
			if reconnects {
				_ = c.Close()
			}
			select {
			case <-done:
				return false
			case <-time.After(200 * time.Millisecond):
			}
			if reconnects {
				return true
			}
		}
	}
	var writer sync.WaitGroup
	writer.Go(func() {
		for visit() {
		}
	})
	stop = sync.OnceFunc(func() {
		close(done)
		writer.Wait()
	})
	t.Cleanup(stop)
	return stop
}

func TestMoveWaitsForWritersThatTheListOfClientsHides(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, rule := range []string{"+monitor", "-monitor"} {
		for _, reconnects := range []bool{false, true} {
			t.Run(fmt.Sprint(rule, " reconnects=", reconnects), func(t *testing.T) {
				t.Parallel()
				list := startRedis(t, 2)
				old := list[0]
				storePlain(t, old.Addr())
				execute(t, old, "ACL", "SETUSER", "default", rule)
				p := startSole(t, durablePool, nodesAt(old), keeping(old.Addr()))
				connectDirectly(t, old, "INFO")
				stop := keepWritingUnseen(t, old, reconnects)
				p.write(nodesAt(list[1]), keeping(old.Addr()))
				p.refuses("other clients use the server", "reload")
				stop()
				p.awaitMove("the move is done", func(s *move.Status) bool { return s.Phase == move.Done })
			})
		}
	}
}

func TestFleetDoesNotWaitForItselfWithoutMonitor(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 2)
	old := list[0]
	storePlain(t, old.Addr())
	execute(t, old, "ACL", "SETUSER", "default", "-monitor")
	p := startManagedFleet(t, durablePool, nodesAt(old), keeping(old.Addr()))
	p.write(nodesAt(list[1]), keeping(old.Addr()))
	p.reloadOthers()
	p.prints("has left, and keeps its data", "reload")
}

func TestForceOnlyAcceptsDirectClientsThatWereNamed(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	list := startRedis(t, 3)
	old := list[0]
	storePlain(t, old.Addr())
	p := startManagedFleet(t, durablePool, nodesAt(old), keeping(old.Addr()))
	connectDirectly(t, old, "CLIENT SETNAME worker", "BLPOP jobs 0")
	p.write(nodesAt(list[1:]...), keeping(old.Addr()))
	p.reloadOthers()
	p.refuses("worker at 127.0.0.1:", "reload", "--force")
	p.proxies[1].prints("does not wait for other clients", "reload", "--force")
	p.awaitMove("the move is done", func(s *move.Status) bool { return s.Phase == move.Done })
}
