package topology

import (
	"testing"
	"testing/synctest"

	"ringmain/internal/state"
)

// successions are the ways in which one Controller follows another that has ended.
var successions = map[string]func(*scene) *scene{
	"restart": func(s *scene) *scene { return s.restarted("host:0") },
	"reload":  func(s *scene) *scene { return s.successor(s.controller().Final()) },
	"new refuge": func(s *scene) *scene {
		return s.successor(WithoutMarkers(s.controller().Final(), s.set.Servers, nil, nobody))
	},
}

// withoutFirst starts the next Controller while the first server is down.
func (s *scene) withoutFirst(succeed func(*scene) *scene) *scene {
	s.end()
	next := succeed(s)
	next.away[0] = true
	next.controller().HealthChanged(0, state.Condition{Code: state.NoAnswer})
	next.settles()
	return next
}

func TestNewcomerThatIsDownStaysOneUntilItIsUsed(t *testing.T) {
	for name, succeed := range successions {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScene(t)
				s.servers[0].data.home["counter"] = 1
				s.begin()
				for n := range 2 {
					if s = s.withoutFirst(succeed); !s.uses[0].Condition.Newcomer {
						t.Fatalf("successor %d has forgotten the newcomer: %+v", n, s.uses[0])
					}
				}
				s.away[0] = false
				s.report(0, state.Condition{})
				s.settles()
				if err := s.adopt(true); err != nil {
					t.Fatal(err)
				}
				if s = s.withoutFirst(succeed); s.uses[0].Condition.Newcomer {
					t.Errorf("a server that was in use is a newcomer: %+v", s.uses[0])
				}
			})
		})
	}
}

func TestServerThatHasNeverAnsweredIsNoNewcomer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.away[0] = true
		s.controller()
		if s.settles(); s.uses[0].Condition.Newcomer {
			t.Errorf("it stops new counters: %+v", s.uses[0])
		}
	})
}
