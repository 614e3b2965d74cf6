package topology

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/remote"
	"ringmain/internal/state"
	"ringmain/internal/testkit/pacetest"
	"ringmain/router"
)

// A scene is a Controller with three fakeServers. It implements World, and needs a bubble of package synctest.
type scene struct {
	pace     *pacetest.World
	end      func()   // stops the Controller, and waits for it
	set      Settings // can be changed until the first call of controller
	made     *Controller
	previous *scene // of the process before a restart, or nil
	t        *testing.T
	servers  []*fakeServer
	away     [sceneServers]bool // unreachable
	deaf     [sceneServers]bool // store markers, but do not reply
	refuses  []string           // commands that all servers refuse
	unlinked int                // the number of keys in all UNLINKs, even refused ones
	missed   [sceneServers]state.Missed
	uses     []state.Use                // as served last
	status   [sceneServers]state.Status // by StatusChanged
}

const sceneServers = 3

func newScene(t *testing.T) *scene {
	s := &scene{t: t, pace: pacetest.New()}
	s.set = Settings{
		Pool: "main", Refuge: testRefuge, MaxOut: func(int) int { return 1 }, Incarnation: "me", Interval: time.Second,
		Log: slog.New(slog.DiscardHandler), StatusChanged: func(i int, st state.Status) { s.status[i] = st },
		Owner: state.Layout.Owner, Pace: s.pace,
	}
	s.servers, s.set.Servers = newFakeServers(sceneServers)
	return s
}

// controller returns the Controller, which the first call makes and lets try to take over the servers.
func (s *scene) controller() *Controller {
	if s.made == nil {
		if s.previous != nil {
			s.previous.end()
		}
		s.made = New(s.set, s)
		s.end = runBeside(s.t, s.pace, s.made.Run)
	}
	return s.made
}

// starts lets the Controller try to take over the servers, and reports whether it has served a view.
func (s *scene) starts() bool {
	if s.made != nil {
		s.pace.Advance(startRetry)
	}
	s.controller()
	return s.uses != nil
}

// begin makes the Controller take over the servers.
func (s *scene) begin() {
	s.t.Helper()
	if !s.starts() {
		s.t.Fatal("the pool is not served")
	}
}

// goesOn lets the Controller do its next step, after an interval.
func (s *scene) goesOn() { s.pace.Advance(s.set.Interval) }

// report passes on the result of a health check, and lets the Controller react.
func (s *scene) report(server int, down state.Condition) {
	s.controller().HealthChanged(server, down)
	s.pace.Advance(0)
}

// ask makes a request, which the Controller must answer before any time passes.
func (s *scene) ask(request func(context.Context, *Controller) error) error {
	s.t.Helper()
	c := s.controller()
	call := s.pace.Begin(func() error { return request(s.t.Context(), c) })
	if !call.HasEnded() {
		s.t.Fatal("a request is not answered")
	}
	return call.Err
}

func (s *scene) adopt(empty bool) error {
	return s.ask(func(ctx context.Context, c *Controller) error { return c.Adopt(ctx, empty) })
}

func drainFirst(ctx context.Context, c *Controller) error   { return c.Drain(ctx, 0) }
func undrainFirst(ctx context.Context, c *Controller) error { return c.Undrain(ctx, 0) }

func (s *scene) Now() time.Time { return s.pace.Now() }

func (s *scene) CallAll(ctx context.Context, calls []remote.Call) {
	for i := range calls {
		k := &calls[i]
		k.Reply, k.Err = s.Call(ctx, k.Server, k.Database, k.Args...)
	}
}

func (s *scene) Call(_ context.Context, server, _ int, args ...string) ([]byte, error) {
	if args[0] == "UNLINK" {
		s.unlinked += len(args) - 1
	}
	switch {
	case s.away[server]:
		return nil, errors.New("is unreachable")
	case s.deaf[server] && args[0] == "SET":
		s.servers[server].execute(args)
		return nil, errors.New("no reply")
	case slices.Contains(s.refuses, args[0]):
		return []byte("-ERR unknown command\r\n"), nil
	}
	return s.servers[server].execute(args), nil
}

func (s *scene) TakeOut(int, string)                                      {}
func (s *scene) Hold(int, router.View, []state.Vacated)                   {}
func (s *scene) Serve(_ context.Context, _ router.View, uses []state.Use) { s.uses = uses }

func (s *scene) TakeMissed(server int) state.Missed {
	a := s.missed[server]
	s.missed[server].Keys = nil
	return a
}

func (s *scene) ForgetMissed(server int) { s.missed[server] = state.Missed{} }

// A server is healthy again but refuses to delete keys, so it stays out. Meanwhile, clients write 400 keys of 100 kB
// elsewhere, more than the record may hold. Once the server deletes keys, it must be emptied.
func TestRecordOfAServerThatCannotBeCleanedIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.begin()
		s.report(0, state.Condition{Code: state.NoAnswer})
		s.goesOn()
		s.refuses = []string{"UNLINK", "FLUSHALL"}
		for turn := range 10 {
			for i := range 40 {
				s.missed[0].Keys = append(s.missed[0].Keys, strings.Repeat("k", 100_000)+strconv.Itoa(turn*40+i))
			}
			s.report(0, state.Condition{})
			s.goesOn()
		}
		s.unlinked = 0
		if s.goesOn(); s.unlinked > 0 {
			t.Errorf("the record still has %d keys", s.unlinked)
		}
		if s.status[0].InUse {
			t.Error("the server is in use, uncleaned")
		}
		s.refuses = nil
		s.servers[0].data.home["old"] = 1
		s.goesOn()
		if left := s.servers[0].data.home; !s.status[0].InUse || len(left) > 0 {
			t.Errorf("its status is %+v, and has %v", s.status[0], left)
		}
	})
}

// A server that was unreachable at the start comes back with unknown data. A client flushes the pool, and then an
// operator adopts the server with its data. The flushed keys must not come back.
func TestAdoptedServerIsEmptiedIfAClientHasFlushedThePool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.away[0] = true
		s.begin()
		s.goesOn()
		if !s.status[0].Rerouted {
			t.Fatalf("the status of the server out of reach is %+v", s.status[0])
		}
		s.away[0], s.servers[0].data.home["old"] = false, 1
		s.goesOn()
		s.missed[0].Flushed = true
		s.goesOn()
		if err := s.adopt(false); err != nil {
			t.Fatal(err)
		}
		if left := s.servers[0].data.home; !s.status[0].InUse || len(left) > 0 {
			t.Errorf("its status is %+v, and has %v", s.status[0], left)
		}
	})
}

// restarted returns a scene after a restart of Ringmain. The servers are the same, but the first
// one is configured with the given address. The Controller of s ends when the next one starts.
func (s *scene) restarted(address string) *scene {
	next := newScene(s.t)
	next.previous = s
	next.servers, next.set.Incarnation, next.set.Servers[0].Address = s.servers, "next", address
	return next
}

// The first server is replaced by another process with a dump, and then Ringmain is restarted. At the same address, this is a
// server of the pool with old data, which is deleted. At another address, it may be the only current copy, so it is left alone.
func TestServerAtAnotherAddressIsAnotherServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for address, foreign := range map[string]bool{"host:0": false, "elsewhere:0": true} {
			s := newScene(t)
			s.begin()
			s.servers[0].runID = "another"
			s.servers[0].data.home["old"] = 1
			next := s.restarted(address)
			next.begin()
			if kept := len(s.servers[0].data.home) > 0; kept != foreign || next.status[0].InUse == foreign {
				t.Errorf("the status of the server at %s is %+v, and has %v", address, next.status[0], s.servers[0].data.home)
			}
		}
	})
}

// While a server is out, somebody else replaces its marker and writes a key. When the server is healthy again, it is
// neither used nor emptied until an operator adopts it without its data.
func TestServerThatWasUsedByOthersIsLeftAlone(t *testing.T) {
	for what, mark := range map[string]string{
		"another pool":    `{"pool":"other","epoch":7,"incarnation":"x","run_id":"r1","servers":null}`,
		"a later version": `{"version":2,"pool":"main","epoch":7,"incarnation":"x","run_id":"r1","servers":null}`,
		"who knows":       "version-9",
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScene(t)
				s.begin()
				s.report(0, state.Condition{Code: state.NoAnswer})
				s.goesOn()
				s.servers[0].data.marker = mark
				s.servers[0].data.home["foreign"] = 1
				s.report(0, state.Condition{})
				for range 3 {
					s.goesOn()
				}
				if s.status[0].InUse || !strings.Contains(s.status[0].Reason, "foreign keys in database 15") || len(s.servers[0].data.home) == 0 {
					t.Errorf("its status is %+v, and has %v", s.status[0], s.servers[0].data.home)
				}
				if err := s.adopt(false); err == nil || len(s.servers[0].data.home) == 0 {
					t.Error("it is adopted with what it has")
				}
				if err := s.adopt(true); err != nil || !s.status[0].InUse || len(s.servers[0].data.home) > 0 {
					t.Errorf("adopted empty (%v), its status is %+v, and has %v", err, s.status[0], s.servers[0].data.home)
				}
			})
		})
	}
}

func TestServerWithAMarkerOfALaterVersionIsNotUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.servers[0].data.home["foreign"] = 1
		s.servers[0].data.marker = `{"version":2,"pool":"main","epoch":7,"incarnation":"x","run_id":"` + s.servers[0].runID + `","servers":null}`
		s.begin()
		if s.status[0].InUse || len(s.servers[0].data.home) == 0 {
			t.Errorf("its status is %+v, and has %v", s.status[0], s.servers[0].data.home)
		}
	})
}

// A server comes back with data of unknown origin. The errors for clients and the status for operators must name the
// command that helps.
func TestClientsAndOperatorsSeeWhyAServerIsNotUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.away[0], s.away[1] = true, true // only one server may be rerouted, so commands on their keys fail
		s.begin()
		s.away[0], s.servers[0].data.home["foreign"] = false, 1
		s.goesOn()
		s.goesOn()
		const want = "ringmain adopt main"
		if !strings.Contains(s.status[0].Reason, want) || !strings.Contains(s.uses[0].Down, want) {
			t.Errorf("status: %+v; clients: %+v", s.status[0], s.uses[0])
		}
	})
}

// An operator adopts a server with its data, but the return fails, because the reply to a new marker is lost. The next
// attempt must still keep the data.
func TestAdoptedDataIsKeptUntilTheReturnSucceeds(t *testing.T) {
	for what, deaf := range map[string]int{"another server does not take its marker": 1, "the server itself does not": 0} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScene(t)
				s.away[0] = true
				s.begin()
				s.goesOn()
				s.away[0], s.servers[0].data.home["good"] = false, 1
				s.goesOn()
				s.deaf[deaf] = true
				if s.adopt(false) == nil {
					t.Error("it is adopted")
				}
				s.deaf[deaf] = false
				for _, other := range s.servers[1:] {
					if strings.Contains(other.data.marker, memberOf(s.set.Servers[0])) {
						t.Errorf("the marker of %s says that the server has been in use", other.name)
					}
				}
				s.goesOn()
				if !s.status[0].InUse || len(s.servers[0].data.home) == 0 {
					t.Errorf("its status is %+v, and has %v", s.status[0], s.servers[0].data.home)
				}
			})
		})
	}
}

func TestUndrainedServerThatIsDownShowsWhy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.begin()
		if err := s.ask(drainFirst); err != nil {
			t.Fatal(err)
		}
		s.report(0, state.Condition{Code: state.NoAnswer})
		s.goesOn()
		if err := s.ask(undrainFirst); err == nil {
			t.Error("a server that is down is taken back")
		}
		if got := s.status[0]; got.InUse || !got.Rerouted || got.Reason != "does not answer" {
			t.Errorf("its status is %+v", got)
		}
	})
}

func TestRequestWaitsForTheOneThatThePreviousCoordinatorHasBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.begin()
		c := s.controller()
		c.mon.Lock()
		c.inherited = &state.ListChange{Action: drainAction, Name: s.set.Servers[0].Name}
		c.mon.Unlock()
		undrain := s.pace.Begin(func() error { return undrainFirst(t.Context(), c) })
		s.goesOn()
		if !undrain.HasEnded() || undrain.Err != nil || !s.status[0].InUse {
			t.Errorf("the answer is %v, and the status %+v", undrain.Err, s.status[0])
		}
	})
}

func TestRequestsAreRefusedWhileTheProgramStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.away = [sceneServers]bool{true, true, true} // so that no request is executed
		s.starts()
		early := s.pace.Begin(func() error { return s.controller().Drain(t.Context(), 0) })
		if early.HasEnded() {
			t.Fatalf("a request is answered before the start: %v", early.Err)
		}
		s.end()
		s.pace.Advance(0)
		for when, err := range map[string]error{"before": early.Err, "after": s.ask(drainFirst)} {
			if !errors.Is(err, state.ErrStopping) {
				t.Errorf("asked %s: %v", when, err)
			}
		}
	})
}

// An operator adopts a server with its data, but too many of its keys were written elsewhere to know which values are old.
func TestAdoptionWithDataEmptiesNoServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.away[0] = true
		s.begin()
		s.goesOn()
		s.away[0], s.servers[0].data.home["old"] = false, 1
		s.goesOn()
		s.missed[0].Incomplete = true
		if err := s.adopt(false); err == nil || s.status[0].InUse || len(s.servers[0].data.home) == 0 {
			t.Errorf("adopted (%v), its status is %+v, and has %v", err, s.status[0], s.servers[0].data.home)
		}
		if err := s.adopt(true); err != nil || !s.status[0].InUse || len(s.servers[0].data.home) > 0 {
			t.Errorf("adopted empty (%v), its status is %+v, and has %v", err, s.status[0], s.servers[0].data.home)
		}
	})
}

func TestFailedAdoptionEmptiesNoServerLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		s.servers[0].data.home["foreign"] = 1
		s.begin()
		s.away[0] = true
		if s.adopt(true) == nil {
			t.Error("it is adopted")
		}
		s.away[0] = false
		s.goesOn()
		if len(s.servers[0].data.home) == 0 {
			t.Error("it is emptied")
		}
	})
}

func TestLogSaysWhyAServerIsEmptied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for reason, happen := range map[string]func(s, next *scene){
			"has been restarted":            func(s, _ *scene) { s.servers[0].runID = "another" },
			"has lost its marker":           func(s, _ *scene) { s.servers[0].data.marker = "" },
			"too few servers have the same": func(_, next *scene) { next.away[1], next.away[2] = true, true },
			"written its keys elsewhere":    func(s, _ *scene) { s.report(0, state.Condition{Code: state.NoAnswer}); s.goesOn() },
			"still had leftovers": func(s, next *scene) {
				s.servers[0].markLeftovers()
				next.set.Servers[1].Weight = 2
			},
		} {
			s := newScene(t)
			s.begin()
			s.servers[0].data.home["a"] = 1
			next := s.restarted("host:0")
			happen(s, next)
			var log strings.Builder
			next.set.Log = slog.New(slog.NewTextHandler(&log, nil))
			next.begin()
			if len(s.servers[0].data.home) > 0 || !strings.Contains(log.String(), reason) {
				t.Errorf("%s: the server has %v, and the log says: %s", reason, s.servers[0].data.home, log.String())
			}
		}
	})
}

func TestStatusSaysWhyThePoolCannotStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		for i := range s.away {
			s.away[i] = true
		}
		if s.starts() || s.status[0].InUse || s.status[0].Reason != "does not answer" {
			t.Errorf("the status is %+v", s.status[0])
		}
	})
}
