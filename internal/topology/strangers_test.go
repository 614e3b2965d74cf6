package topology

import (
	"errors"
	"maps"
	"strings"
	"testing"
	"testing/synctest"

	"ringmain/internal/state"
)

// pinnedScene is a scene whose calls obey Settings.Pin. before, if not nil, is called before each command for the first server.
type pinnedScene struct {
	*scene
	pins   [sceneServers]string
	before func(args []string)
}

func newPinnedScene(s *scene) *pinnedScene {
	p := &pinnedScene{scene: s}
	s.set.Pin = func(server int, runID string) { p.pins[server] = runID }
	hinderedScene{s, func(server int, args []string) ([]byte, error) {
		if server == 0 && p.before != nil {
			p.before(args)
		}
		if pin := p.pins[server]; pin != "" && pin != s.servers[server].runID {
			return nil, errors.New("was restarted or replaced")
		}
		return nil, nil
	}}.run()
	return p
}

// takeAddress gives the address of the first server to another process with one key. intact reports whether that has nothing else.
func (s *scene) takeAddress(key, marker string) (intact func() bool) {
	server := s.servers[0]
	server.runID, server.data = "stranger", fakeData{home: map[string]int{key: 1}, marker: marker}
	return func() bool {
		return maps.Equal(server.data.home, map[string]int{key: 1}) && server.data.marker == marker
	}
}

// expectOut checks that the first server is rerouted because of a condition.
func (s *scene) expectOut(code state.Code, intact func() bool) {
	s.t.Helper()
	if got := s.status[0]; got.InUse || !got.Rerouted || got.Condition.Code != code || !intact() {
		s.t.Fatalf("the server has %+v, and the status %+v", s.servers[0].data, got)
	}
}

// takeovers are the ways in which a cache meets a stranger. Each calls take at some point, and returns the scene in which it goes on.
var takeovers = map[string]func(s *scene, take func()) *scene{
	"after a reroute": func(s *scene, take func()) *scene {
		s.report(0, state.Condition{Code: state.NoAnswer})
		take()
		s.report(0, state.Condition{})
		return s
	},
	"unnoticed by the health checks": func(s *scene, take func()) *scene {
		take()
		return s
	},
	"while another server goes out": func(s *scene, take func()) *scene {
		take()
		s.report(1, state.Condition{Code: state.NoAnswer})
		s.report(1, state.Condition{})
		return s
	},
	"while it is drained": func(s *scene, take func()) *scene {
		if err := s.ask(drainFirst); err != nil {
			s.t.Fatal(err)
		}
		take()
		if err := s.ask(undrainFirst); err == nil || !strings.Contains(err.Error(), "stays out: it has an address") {
			s.t.Errorf("undrain answers %v", err)
		}
		return s
	},
	"while no proxy runs": func(s *scene, take func()) *scene {
		s.end()
		take()
		return newPinnedScene(s.restarted("host:0")).scene
	},
	"during a reload": func(s *scene, take func()) *scene {
		s.end()
		take()
		return newPinnedScene(s.successor(s.controller().Final())).scene
	},
}

func TestStrangerStaysOutUntilAnOperatorEmptiesIt(t *testing.T) {
	for name, takeover := range takeovers {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var intact func() bool
				s := newPinnedScene(newScene(t)).scene
				s = takeover(s, func() { intact = s.takeAddress("session", "") })
				s.settles()
				s.expectOut(state.Stranger, intact)
				if reason := s.status[0].Reason; !strings.Contains(reason, "ringmain adopt main --empty (to delete its 1 key") {
					t.Errorf("the status says: %s", reason)
				}
				if err := s.adopt(true); err != nil || !s.status[0].InUse || len(s.servers[0].data.home) > 0 {
					t.Errorf("adopted empty (%v), it has %v, and the status %+v", err, s.servers[0].data.home, s.status[0])
				}
			})
		})
	}
}

func TestNoOperatorGivesAQuorumsServerToACache(t *testing.T) {
	for name, takeover := range takeovers {
		for _, key := range state.QuorumKeys {
			t.Run(name+" "+key, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var intact func() bool
					s := newPinnedScene(newScene(t)).scene
					s = takeover(s, func() { intact = s.takeAddress(key, "") })
					s.settles()
					for _, empty := range []bool{false, true} {
						if err := s.adopt(empty); err == nil || !strings.Contains(err.Error(), "server of a quorum") {
							t.Errorf("adopt answers %v", err)
						}
					}
					s.settles()
					s.expectOut(state.QuorumServer, intact)
				})
			})
		}
	}
}

func TestServerThatAQuorumBeginsToUseLeavesTheCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.begin()
		s.servers[0].data.home[state.QuorumIdentityKey] = 1
		s.settles()
		s.expectOut(state.QuorumServer, func() bool { return len(s.servers[0].data.home) == 1 })
	})
}

// The server has restarted, and loses its address before one of the commands of its return.
func TestAddressChangesHandsAtAnyStepOfAReturn(t *testing.T) {
	for step, hasReturned := 0, false; !hasReturned; step++ {
		synctest.Test(t, func(t *testing.T) {
			s := newPinnedScene(newScene(t))
			s.report(0, state.Condition{Code: state.NoAnswer})
			s.servers[0].runID = "restarted"
			var intact func() bool
			left := step
			s.before = func([]string) {
				if left--; left == -1 {
					intact = s.takeAddress("session", "")
				}
			}
			s.report(0, state.Condition{})
			if hasReturned = intact == nil; !hasReturned {
				s.settles()
				s.expectOut(state.Stranger, intact)
			} else if !s.status[0].InUse {
				t.Errorf("after %d steps, the status is %+v", step, s.status[0])
			}
		})
	}
}

func TestDumpNeedsAnOperatorOnlyWithAnotherPoolsMarker(t *testing.T) {
	for name, edit := range map[string]func(*state.Marker){
		"this pool's":       nil,
		"another name":      func(m *state.Marker) { m.Pool, m.Servers = "other", []string{"a elsewhere:1"} },
		"the same name":     func(m *state.Marker) { m.ID, m.Servers = "other", []string{"a elsewhere:1"} },
		"the same hosts":    func(m *state.Marker) { m.ID = "other" },
		"one without an id": func(m *state.Marker) { m.ID, m.Servers = "", []string{"a elsewhere:1"} },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScene(t)
				s.set.Seed = "seed"
				s.begin()
				m, _ := state.ParseMarker(s.servers[0].data.marker)
				if edit != nil {
					edit(&m)
				}
				intact := s.takeAddress("session", m.Encode())
				if s.settles(); edit != nil {
					s.expectOut(state.Stranger, intact)
				} else if !s.status[0].InUse || len(s.servers[0].data.home) > 0 {
					t.Errorf("it has %v, and the status %+v", s.servers[0].data.home, s.status[0])
				}
			})
		})
	}
}

// The other pool has the same name, has written its marker at this address, and has seen more views.
func TestStartIsNotMisledByAnotherPoolThatHasGotAnAddress(t *testing.T) {
	for name, servers := range map[string][]string{
		"its only server": {"a host:0"},
		"one of three":    {"a host:0", "b elsewhere:1", "c elsewhere:2"},
		"the same hosts":  {"n0 host:0", "n1 host:1", "n2 host:2"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScene(t)
				s.set.Seed = "seed"
				s.begin()
				s.end()
				s.servers[1].data.home["kept"] = 1
				theirs := state.Marker{Pool: "main", Epoch: 1000, Incarnation: "x", RunID: "stranger", Servers: servers, MaxOut: len(servers) / 2}
				theirs.ID = "other"
				intact := s.takeAddress("session", theirs.Encode())
				next := s.restarted("host:0")
				next.set.Seed = "next"
				next.begin()
				next.settles()
				if got := next.status[0]; !got.Rerouted || !got.Condition.AwaitsAdoption() || !intact() {
					t.Errorf("the other pool's server has %+v, and the status %+v", s.servers[0].data, got)
				}
				if !next.status[1].InUse || len(s.servers[1].data.home) == 0 {
					t.Errorf("the own server has %v, and the status %+v", s.servers[1].data.home, next.status[1])
				}
			})
		})
	}
}

// withStranger returns a scene in which the first server's keys are rerouted because of a stranger. own is that server as it was.
func withStranger(t *testing.T) (s *scene, own fakeServer) {
	s = newPinnedScene(newScene(t)).scene
	s.servers[0].data.home["kept"] = 1
	own = *s.servers[0]
	intact := s.takeAddress("session", "")
	s.settles()
	s.expectOut(state.Stranger, intact)
	return s, own
}

func TestNodeReturnsUnaskedWhenTheStrangerHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, own := withStranger(t)
		clear(s.servers[0].data.home)
		s.settles()
		s.expectOut(state.Stranger, func() bool { return s.servers[0].data.marker == "" })
		s.report(0, state.Condition{Code: state.RefusesConnections})
		s.goesOn()
		if why := s.status[0].Condition; why.Code != state.RefusesConnections || why.AwaitsAdoption() {
			t.Errorf("without a server, the condition is %+v", why)
		}
		*s.servers[0] = own
		s.report(0, state.Condition{})
		if s.settles(); !s.status[0].InUse || s.servers[0].data.home["kept"] != 1 {
			t.Errorf("the own server has %v, and the status %+v", s.servers[0].data.home, s.status[0])
		}
	})
}

func TestStatusFollowsTheNumberOfAStrangersKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := withStranger(t)
		expect := func(want string) {
			t.Helper()
			if s.settles(); !strings.Contains(s.status[0].Reason, want) {
				t.Fatalf("the status lacks %q: %s", want, s.status[0].Reason)
			}
		}
		s.servers[0].data.home["another"] = 1
		expect("its 2 keys")
		clear(s.servers[0].data.home)
		expect("its 2 keys")
		s.pace.Advance(recountPause)
		expect("which is empty")
		if err := s.adopt(true); err != nil || !s.status[0].InUse {
			t.Errorf("adopted (%v), it has the status %+v", err, s.status[0])
		}
	})
}

func TestAdoptedStrangerKeepsItsDataOnlyWithACompleteRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := withStranger(t)
		s.servers[0].data.home["written"] = 1
		s.missed[0].Keys = []string{"written"}
		if err := s.adopt(false); err != nil || !s.status[0].InUse || !maps.Equal(s.servers[0].data.home, map[string]int{"session": 1}) {
			t.Errorf("adopted (%v), it has %v, and the status %+v", err, s.servers[0].data.home, s.status[0])
		}
		s, _ = withStranger(t)
		s.missed[0].Incomplete = true
		if s.adopt(false) == nil {
			t.Error("it is adopted without a record")
		}
		s.expectOut(state.Stranger, func() bool { return len(s.servers[0].data.home) == 1 })
	})
}

func TestAdoptionOnlyEmptiesTheStrangerThatTheStatusHasShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := withStranger(t)
		s.servers[0].runID = "next stranger"
		err := s.adopt(true)
		if s.settles(); err == nil {
			t.Error("it is adopted")
		}
		s.expectOut(state.Stranger, func() bool { return len(s.servers[0].data.home) == 1 })
	})
}
