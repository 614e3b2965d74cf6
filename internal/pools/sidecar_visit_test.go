package pools

import (
	"testing"
	"time"

	"ringmain/health"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
	"ringmain/internal/topology/layout"
)

func TestSidecarWhoseLooksFailUsesAServerOnlyIfNoCoordinatorHasUsedIt(t *testing.T) {
	for _, hasScript := range []bool{false, true} {
		server := redistest.Start(t)
		if hasScript {
			if _, err := server.Do("SCRIPT", "LOAD", state.PutNotice); err != nil {
				t.Fatal(err)
			}
		}
		s := &Sidecar{world: Real{}, cleared: map[string]bool{}, closed: map[string]bool{}, hinted: map[string]bool{}, missed: map[string]int{}}
		target := health.Target{Network: "tcp", Address: server.Addr(), Timeout: 30 * time.Second}
		p := &prober{Prober: health.NewProber(Real{}, target), server: layout.Server{Address: server.Addr()}}
		t.Cleanup(func() { _ = p.Close() })
		for range maxMissedLooks + 1 {
			if s.bars(server.Addr()) == "" {
				t.Fatal("the server is used before the looks have had their time")
			}
			if outcome := p.Probe(t.Context()); outcome.Reason != "" {
				t.Fatal(outcome.Reason)
			}
			s.probed(t.Context(), p)
		}
		if isBarred := s.bars(server.Addr()) != ""; isBarred != hasScript {
			t.Errorf("the server has the script: %v, and is barred: %v", hasScript, isBarred)
		}
	}
}
