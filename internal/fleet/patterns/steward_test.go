package patterns

import (
	"slices"
	"testing"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/peers"
	"ringmain/internal/state"
)

const (
	soon, long = 15 * time.Second, 10 * time.Minute

	announced, binding, settled, leaving = "lock:*=q announced", "lock:*=q binding", "lock:*=q settled", "lock:*=q leaving"

	outsider = "ringmain-abc.12345678-12345678" // a proxy that follows no plan
)

func TestPatternSettlesWithOneSearchAfterEarlierPermitsAndCommands(t *testing.T) {
	play(t, func(s *scene) {
		s.keepsPermits = true
		s.after(long, announced)
		s.keepsPermits = false
		s.after(s.RequestTimeout(), binding)
		s.after(soon, settled)
		epoch := s.plan.Epoch
		s.start("second", "lock:*=q")
		if s.after(long, settled); s.searches != 1 || s.plan.Epoch != epoch {
			s.Errorf("%d searches, and %d further plans", s.searches, s.plan.Epoch-epoch)
		}
	})
}

func TestOrdinaryHolderDelaysOnlyItsOwnPattern(t *testing.T) {
	play(t, func(s *scene) {
		s.start("first", "lock:own:*=owner", "lock:*=q", "job:*=q", "n:*=q")
		expiry := time.Now().Add(long)
		s.keys = map[string]time.Time{"job:1": expiry, "lock:own:1": expiry, "page": expiry}
		s.after(long-time.Second, settled+", job:*=q binding, n:*=q settled")
		if s.after(soon, settled+", job:*=q settled, n:*=q settled"); s.searches > 12 {
			s.Errorf("%d searches", s.searches)
		}
	})
}

func TestPauseAfterASearchLeavesOutTheWaitForItsReview(t *testing.T) {
	play(t, func(s *scene) {
		const delay = 3 * time.Second
		s.afterSearch = func() { s.plan.Moved, s.listDelay = s.plan.Moved+1, delay }
		if s.after(2*soon+delay, settled); s.searches != 2 {
			s.Errorf("%d searches, want 2", s.searches)
		}
	})
}

func TestHolderOfUnknownDurationCountsForTheLifeOfALock(t *testing.T) {
	for name, hide := range map[string]func(*scene){
		"no TTL":        func(s *scene) { s.keys["lock:1"] = time.Time{} },
		"server is out": func(s *scene) { s.changeServer(func(p *state.Planned) { p.Down = "hangs" }) },
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *scene) {
				hide(s)
				s.after(time.Minute+5*time.Second, binding)
				s.after(soon, settled)
			})
		})
	}
}

func TestSearchThatCanMissAHolderSettlesNothing(t *testing.T) {
	meanwhile := func(event func(*scene)) func(*scene) {
		return func(s *scene) {
			s.afterSearch = func() {
				s.keys["lock:1"] = time.Now().Add(time.Hour)
				event(s)
			}
		}
	}
	for name, spoil := range map[string]func(*scene){
		"search fails":      func(s *scene) { s.failsSearch = true },
		"census fails":      func(s *scene) { s.failsList = true },
		"keys move":         meanwhile(func(s *scene) { s.plan.Moved++ }),
		"server restarts":   meanwhile(func(s *scene) { s.changeServer(func(p *state.Planned) { p.RunID = "new" }) }),
		"outsider connects": meanwhile(func(s *scene) { s.other = "ringmain-abc" }),
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *scene) {
				spoil(s)
				s.pass(time.Second)
				for range 100 {
					s.after(time.Second, binding)
				}
			})
		})
	}
}

func TestProxyThatIgnoresThePatternsUnsettlesThemUntilItsHoldersEnd(t *testing.T) {
	play(t, func(s *scene) {
		s.other = peers.JoinedName
		s.after(soon, settled)
		s.other = outsider
		if s.after(soon, binding); !slices.Equal(s.plan.Patterns.Ignorers, []string{"10.0.0.2"}) {
			s.Errorf("the ignorers are %q", s.plan.Patterns.Ignorers)
		}
		s.other, s.keys["lock:1"] = "", time.Now().Add(time.Minute)
		s.after(time.Minute, binding)
		if s.after(soon, settled); len(s.plan.Patterns.Ignorers) > 0 {
			s.Error("it is still an ignorer")
		}
	})
}

func TestIgnorerDuringAChangeOfThePlanIsRemembered(t *testing.T) {
	play(t, func(s *scene) {
		s.after(soon, settled)
		s.other, s.refusesPlans = outsider, true
		s.pass(soon)
		s.other, s.refusesPlans, s.keys["lock:1"] = "", false, time.Now().Add(time.Hour)
		s.after(soon, binding)
	})
}

func TestStartingProxiesUnsettleNothing(t *testing.T) {
	play(t, func(s *scene) {
		s.after(soon, settled)
		for _, incarnation := range "0123456789" {
			s.other = peers.NamePrefix + string(incarnation)
			s.after(time.Second, settled)
		}
	})
}

func TestStragglersNeverRemoveAPattern(t *testing.T) {
	play(t, func(s *scene) {
		s.start("old1")
		s.start("old2")
		s.after(soon, settled)
		delete(s.members, "first")
		s.after(long, settled)
		s.start("old1")
		s.start("old2")
		s.after(long, settled)
		clear(s.members)
		s.start("new1")
		s.after(long, settled)
		s.isFew = true
		s.start("new2")
		s.after(long, settled)
	})
}

func TestMemberThatOutlivesTheOthersRemovesNoPattern(t *testing.T) {
	reload := func(s *scene) { s.members["first"].file = File{} }
	restart := func(s *scene) { s.start("first") }
	loseOther := func(s *scene) { delete(s.members, "second") }
	loseTally := func(s *scene) { s.tally.damage("") }
	for name, events := range map[string][]func(*scene){
		"reload":        {reload, loseOther, loseTally},
		"restart":       {restart, loseOther, restart},
		"returns alone": {loseOther, restart},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *scene) {
				s.start("second", "lock:*=q")
				s.after(soon, settled)
				for _, event := range events {
					event(s)
					s.after(long, settled)
				}
				s.members["first"].file = fileOf("lock:*=q")
				s.pass(time.Second)
				reload(s)
				s.after(long, "")
			})
		})
	}
}

func TestDeliberateRemovalEndsAPatternAfterItsLocks(t *testing.T) {
	for name, remove := range map[string]func(*scene){
		"reload":  func(s *scene) { s.members["first"].file = File{} },
		"restart": func(s *scene) { s.start("first") },
		"deployment": func(s *scene) {
			clear(s.members)
			s.start("new1")
			s.start("new2")
		},
		"quorum change": func(s *scene) {
			clear(s.members)
			s.start("new")
			s.members["new"].file.Accepting = fileOf("x=q").Accepting
		},
		"restore": func(s *scene) {
			clear(s.members)
			s.start("new")
			s.members["new"].file.Accepting = fileOf("x=q.restored").Accepting
		},
		"lost tally": func(s *scene) {
			s.start("first")
			s.pass(time.Second)
			s.tally.damage("{")
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *scene) {
				s.after(soon, settled)
				remove(s)
				s.after(time.Minute+5*time.Second, leaving)
				s.after(soon, "")
				s.after(long, "")
			})
		})
	}
}

func TestPatternStaysWhileAnyProxyMayHaveIt(t *testing.T) {
	play(t, func(s *scene) {
		s.start("second", "lock:*=q")
		s.follower = fileOf("lock:*=q")
		s.after(soon, settled)
		s.start("first")
		s.start("third")
		s.after(long, settled)
		delete(s.members, "third")
		s.start("second")
		if s.after(long, leaving); !slices.Equal(s.plan.Patterns.Objectors, []string{"10.0.0.1"}) {
			s.Errorf("the objectors are %q", s.plan.Patterns.Objectors)
		}
		s.follower, s.other = File{}, outsider
		s.after(long, leaving)
		s.other, s.failsList = "", true
		s.after(long, leaving)
		s.failsList = false
		s.after(time.Minute, leaving)
		s.start("second", "lock:*=q")
		s.after(long, settled)
	})
}

func TestOtherQuorumTakesOverOnlyAfterTheRemoval(t *testing.T) {
	play(t, func(s *scene) {
		s.after(soon, settled)
		s.start("second", "lock:*=r")
		s.after(long, settled+", lock:*=r settled")
		delete(s.members, "second")
		s.after(long, settled)
		s.start("first", "lock:*=r")
		s.after(time.Minute, leaving+", lock:*=r settled")
		s.after(soon, "lock:*=r settled")
	})
}

func TestPatternThatItsQuorumRefusesIsNotAdded(t *testing.T) {
	play(t, func(s *scene) {
		s.start("mistaken", "*=q")
		s.members["mistaken"].file.Accepting = nil
		s.after(long, settled)
	})
}

func TestPatternStaysSettledWithOtherServersAndALongerTTL(t *testing.T) {
	play(t, func(s *scene) {
		s.after(soon, settled)
		own := &s.members["first"].file.Patterns[0]
		own.Quorum.Nodes, own.MaxTTL = []string{"x:1", "y:1", "z:1"}, time.Hour
		s.after(soon, settled)
		if p := s.plan.Patterns.List[0]; p.MaxTTL != time.Hour || p.Quorum.Nodes[0] != "x:1" || s.searches != 1 {
			s.Errorf("after %d searches, the plan has %+v", s.searches, p)
		}
	})
}

func TestPatternStaysSettledWithOtherServersAfterARestore(t *testing.T) {
	play(t, func(s *scene) {
		s.after(soon, settled)
		s.start("stale", "lock:*=q")
		s.members["stale"].file.Accepting = nil
		restartWith := func(nodes ...string) {
			s.start("first", "lock:*=q")
			file, restored := &s.members["first"].file, state.Quorum{Name: "q", Nodes: nodes, ID: "q.restored"}
			file.Patterns[0].Quorum, file.Accepting = restored, []state.Quorum{restored}
		}
		restartWith("q1:1", "q2:1", "q3:1")
		s.after(soon, settled)
		epoch := s.plan.Epoch
		if s.after(long, settled); s.plan.Epoch != epoch {
			s.Errorf("a member with the earlier name has caused %d plans", s.plan.Epoch-epoch)
		}
		delete(s.members, "stale")
		restartWith("x:1", "y:1", "z:1")
		s.after(soon, settled)
	})
}

// Followers may have that max_ttl, and cannot propose it.
func TestPlanGetsTheLongerTTLOfTheServers(t *testing.T) {
	play(t, func(s *scene) {
		s.after(soon, settled)
		cfg := &config.Config{
			Quorums: map[string]*config.Quorum{"q": {Nodes: []string{"q1:1", "q2:1", "q3:1"}}},
			Locks:   []config.Lock{{Keys: "lock:*", Quorum: "q", MaxTTL: config.Duration(time.Minute)}},
		}
		known := Identity{ID: "q", Accepts: true, LongerTTLs: map[string]time.Duration{"lock:*": time.Hour}}
		s.members["first"].file.Patterns = FileOf(cfg, map[string]Identity{"q": known}).Patterns
		if s.after(soon, settled); s.plan.Patterns.List[0].MaxTTL != time.Hour {
			s.Errorf("the plan has %+v", s.plan.Patterns.List[0])
		}
	})
}

func TestProxyThatAgreesLeavesTheStoreAlone(t *testing.T) {
	file := fileOf("lock:*=q")
	for calls, live := range [][]string{nil, {"own"}} {
		r := &register{}
		v := Delegate{World: bubble{}, Register: r, Incarnation: "own"}
		for range 10 {
			v.Step(t.Context(), file, plannedAt(state.StageSettled, file).List, live)
		}
		if r.calls != calls {
			t.Errorf("with the members %q, it has read the store %d times", live, r.calls)
		}
	}
}
