package topology

import (
	"context"
	"testing"
	"testing/synctest"

	"ringmain/internal/state"
)

// playStop plays a scene in which the pool heeds stops, and all servers are in use.
func playStop(t *testing.T, play func(*testing.T, *scene)) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.set.HeedsStops = func() bool { return true }
		s.begin()
		play(t, s)
	})
}

// settles lets the Controller do a few steps.
func (s *scene) settles() {
	for range 4 {
		s.goesOn()
	}
}

// announce sets whether a server announces its stop, and lets the Controller react.
func (s *scene) announce(server int, stops bool) {
	s.servers[server].stops = stops
	s.settles()
}

// expect checks the condition of a server, and whether it may stop. Its keys must be served.
func (s *scene) expect(server int, code state.Code, mayStop bool) {
	s.t.Helper()
	got, has := s.status[server], s.servers[server].data.mayStop
	isUp := code == state.InUse || code == state.Back
	if got.Condition.Code != code || got.InUse != isUp || got.Rerouted == isUp || has != mayStop {
		s.t.Fatalf("server %d has the status %+v, and may stop: %v; want %s and %v", server, got, has, code, mayStop)
	}
}

func TestAnnouncedStopNeedsHandOverAndThePermissionToAsk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, heeds := newScene(t), false
		s.set.HeedsStops = func() bool { return heeds }
		s.begin()
		s.announce(0, true)
		s.expect(0, state.InUse, false)
		heeds = true
		s.settles()
		s.expect(0, state.AboutToStop, true)
		s.refuses = []string{"CONFIG"}
		s.settles()
		s.expect(0, state.Back, false)
	})
}

func TestServerThatTakesItsStopBackLosesOnlyTheKeysWrittenMeanwhile(t *testing.T) {
	playStop(t, func(t *testing.T, s *scene) {
		home := s.servers[0].data.home
		home["old"], home["kept"] = 1, 1
		s.announce(0, true)
		s.expect(0, state.AboutToStop, true)
		s.missed[0].Keys = []string{"old"}
		s.announce(0, false)
		s.expect(0, state.Back, false)
		if left := s.servers[0].data.home; len(left) != 1 || left["kept"] != 1 {
			t.Errorf("it has %v", left)
		}
	})
}

func TestServerMayStopOnlyAWhileAfterItsKeysAreRerouted(t *testing.T) {
	playStop(t, func(_ *testing.T, s *scene) {
		s.servers[0].stops = true
		s.goesOn()
		s.expect(0, state.AboutToStop, false)
		s.goesOn()
		s.expect(0, state.AboutToStop, true)
	})
}

func TestStopWaitsUntilAnotherServerMayBeOut(t *testing.T) {
	playStop(t, func(_ *testing.T, s *scene) {
		s.servers[1].stops = true
		s.announce(0, true)
		s.expect(0, state.AboutToStop, true)
		s.expect(1, state.InUse, false)
		s.servers[0].stops, s.servers[0].runID = false, "another"
		s.settles()
		s.settles()
		s.expect(0, state.Back, false)
		s.expect(1, state.AboutToStop, true)
	})
}

// Commands on the keys of a dirty refuge would fail.
func TestStopWaitsUntilAllRefugesAreFlushed(t *testing.T) {
	playStop(t, func(_ *testing.T, s *scene) {
		c := s.controller()
		c.mon.Lock()
		c.servers[1].dirty = true
		c.mon.Unlock()
		s.refuses = []string{"EVAL"}
		s.announce(0, true)
		s.expect(0, state.InUse, false)
		s.refuses = nil
		s.settles()
		s.expect(0, state.AboutToStop, true)
	})
}

func TestServerReturnsDespiteItsStopIfNoOtherServesItsKeys(t *testing.T) {
	playStop(t, func(_ *testing.T, s *scene) {
		s.report(0, state.Condition{Code: state.NoAnswer})
		s.report(1, state.Condition{Code: state.NoAnswer})
		s.servers[0].stops, s.servers[1].stops = true, true
		s.report(0, state.Condition{})
		s.report(1, state.Condition{})
		s.settles()
		s.expect(0, state.AboutToStop, true)
		s.expect(1, state.Back, false)
	})
}

func TestStopBecomesAFaultIfTheServerStaysAway(t *testing.T) {
	playStop(t, func(_ *testing.T, s *scene) {
		s.announce(0, true)
		s.pace.Advance(2 * plannedAbsence)
		s.expect(0, state.AboutToStop, true)
		s.away[0] = true
		s.report(0, state.Condition{Code: state.NoAnswer})
		s.pace.Advance(plannedAbsence / 2)
		s.expect(0, state.AboutToStop, true)
		s.pace.Advance(plannedAbsence)
		s.expect(0, state.NoAnswer, true)
	})
}

func TestDrainedServerMayStopAndStaysOutAfterAnUndrain(t *testing.T) {
	playStop(t, func(t *testing.T, s *scene) {
		if err := s.ask(drainFirst); err != nil {
			t.Fatal(err)
		}
		s.announce(0, true)
		s.expect(0, state.Drained, true)
		if s.ask(undrainFirst) == nil {
			t.Error("it is taken back")
		}
		s.expect(0, state.AboutToStop, true)
		s.announce(0, false)
		s.expect(0, state.Back, false)
	})
}

func TestStopIsNotPermittedToAnotherProcessAtTheAddress(t *testing.T) {
	playStop(t, func(_ *testing.T, s *scene) {
		s.servers[0].runID, s.servers[0].data = "another", noData()
		s.announce(0, true)
		s.expect(0, state.AboutToStop, false)
	})
}

func TestServerThatMayStopStaysOutWhenRingmainRestarts(t *testing.T) {
	playStop(t, func(t *testing.T, s *scene) {
		s.servers[0].data.home["old"] = 1
		s.announce(0, true)
		next := s.restarted("host:0")
		next.set.HeedsStops = s.set.HeedsStops
		if next.begin(); next.uses[0].Down == "" {
			t.Fatal("it is in use")
		}
		s.servers[0].data.mayStop = false
		next.settles()
		next.expect(0, state.AboutToStop, true)
		next.announce(0, false)
		next.expect(0, state.Back, false)
		if left := s.servers[0].data.home; len(left) > 0 {
			t.Errorf("it has %v", left)
		}
	})
}

func TestStopWaitsWhileAReloadEndsRerouting(t *testing.T) {
	playStop(t, func(t *testing.T, s *scene) {
		stays := func(state.Listed) bool { return false }
		if err := s.ask(func(ctx context.Context, c *Controller) error { return c.Freeze(ctx, stays) }); err != nil {
			t.Fatal(err)
		}
		s.announce(0, true)
		s.expect(0, state.InUse, false)
	})
}
