package pools

import (
	"log/slog"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/state"
	"ringmain/internal/testkit/redistest"
)

func TestSidecarFollowsAPlanThatDoesNotServeOnlyIfItHasMissedItsPatterns(t *testing.T) {
	earlier, later := []state.Pattern{{ID: "1", Added: time.Now().Unix() - 60}}, []state.Pattern{{ID: "1", Added: time.Now().Unix() + 3600}}
	for name, c := range map[string]struct {
		patterns              []state.Pattern
		seesFounding, follows bool
	}{
		"a lost plan":   {earlier, false, true},
		"no patterns":   {nil, false, false},
		"a later fleet": {later, false, false},
		"a new fleet":   {earlier, true, false},
	} {
		server := redistest.Start(t)
		cfg, err := config.Parse("test", []byte("pools: {main: {nodes: ['"+server.Addr()+"']}}"))
		if err != nil {
			t.Fatal(err)
		}
		cfg.URLs = []string{server.Addr()}
		plan := state.FirstPlan([]state.Listed{{Name: "a", Address: server.Addr(), Weight: 1}})
		plan.Fleet, plan.Epoch, plan.Patterns = "f", 1, &state.Patterns{List: c.patterns}
		publish := func() {
			if _, err := server.Do("SET", state.NoticeKey, "run f 1 "+plan.Encode()); err != nil {
				t.Fatal(err)
			}
		}
		if c.seesFounding {
			publish()
		}
		s, err := NewSidecar(t.Context(), Real{}, cfg, slog.New(slog.DiscardHandler))
		if err != nil || s.barsAll() {
			t.Fatalf("%s: it does not serve at once: %v", name, err)
		}
		plan.ID = "0123456789abcdef"
		publish()
		if got := s.look(t.Context()); got != c.follows {
			t.Errorf("%s: it follows: %t", name, got)
		}
	}
}
