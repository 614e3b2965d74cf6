package topology

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/remote"
	"ringmain/internal/replication/replset"
	"ringmain/internal/state"
)

// hinderedScene is a scene in which hinder sees each command first. If it returns a reply or an error, that is the result.
type hinderedScene struct {
	*scene
	hinder func(server int, args []string) ([]byte, error)
}

// run makes the scene's Controller, and lets it try to take over the servers.
func (s hinderedScene) run() {
	if s.previous != nil {
		s.previous.end()
	}
	s.made = New(s.set, s)
	s.end = runBeside(s.t, s.pace, s.made.Run)
}

func (s hinderedScene) Call(ctx context.Context, server, database int, args ...string) ([]byte, error) {
	if reply, err := s.hinder(server, args); reply != nil || err != nil {
		return reply, err
	}
	return s.scene.Call(ctx, server, database, args...)
}

func (s hinderedScene) CallAll(ctx context.Context, calls []remote.Call) {
	for i := range calls {
		k := &calls[i]
		k.Reply, k.Err = s.Call(ctx, k.Server, k.Database, k.Args...)
	}
}

// startsInDoubt lets the Controller start, while the first server leaves its nth question unanswered. It reports whether there are so many.
func (s *scene) startsInDoubt(nth int) bool {
	asked := 0
	s.set.Seed = "seed"
	hinderedScene{s, func(server int, args []string) ([]byte, error) {
		if server != 0 || s.uses != nil || !slices.Contains([]string{"INFO", "GET", "CLIENT", "SCAN"}, args[0]) {
			return nil, nil
		}
		if asked++; asked == nth {
			return nil, errors.New("closed the connection")
		}
		return nil, nil
	}}.run()
	s.pace.Advance(3 * s.set.Interval)
	return asked >= nth
}

func TestServerOfACacheKeepsItsKeysIfItMissesAQuestionAtAStart(t *testing.T) {
	for what, address := range map[string]string{"at its address": "host:0", "at a new address": "elsewhere:0"} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for nth := 1; ; nth++ {
					s := newScene(t)
					s.set.Seed = "seed"
					s.begin()
					s.servers[0].data.home["kept"] = 1
					next := s.restarted(address)
					if !next.startsInDoubt(nth) {
						if nth < 5 {
							t.Fatalf("a start asks only %d questions", nth-1)
						}
						return
					}
					if !next.status[0].InUse || len(s.servers[0].data.home) == 0 {
						t.Errorf("question %d: the server has %v, and its status is %+v", nth, s.servers[0].data.home, next.status[0])
					}
				}
			})
		})
	}
}

func TestPromotedReplicaKeepsItsKeysIfAQuestionAboutItsOriginFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for failing := 1; failing <= 2; failing++ {
			s := newScene(t)
			s.begin()
			former := s.servers[0].runID
			s.servers[0].runID, s.servers[0].data.home["kept"] = "heir", 1
			next, asked := s.restarted("elsewhere:0"), 0
			next.set.Ask = func(_ context.Context, address string) Process {
				if asked++; asked == failing {
					return Process{}
				}
				if address == "host:0" {
					return Process{RunID: former, Replica: true, history: "new", fork: "old 7"}
				}
				return Process{RunID: "heir", history: "new", fork: "old 7"}
			}
			next.starts()
			if next.goesOn(); !next.status[0].InUse || len(s.servers[0].data.home) == 0 {
				t.Errorf("question %d: the server has %v, and its status is %+v", failing, s.servers[0].data.home, next.status[0])
			}
		}
	})
}

func TestRetiredServerGetsItsNoteAlthoughItMissesAQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, misses := newScene(t), false
		s.set.Moves = &Moves{Board: &move.Board{}}
		hinderedScene{s, func(int, []string) ([]byte, error) {
			if !misses {
				return nil, nil
			}
			misses = false
			return nil, errors.New("closed the connection")
		}}.run()
		noted := false
		s.pace.Begin(func() error {
			return s.made.request(t.Context(), func(c *Controller) error {
				misses = true
				noted = c.retire(0) && state.IsNote(s.servers[0].data.marker)
				return nil
			})
		})
		if s.goesOn(); !noted {
			t.Error("the server has no note")
		}
	})
}

// turnedAway is the error of a call whose connection was refused.
type turnedAway struct{ error }

func (turnedAway) IsRebuff() bool { return true }

func TestMoveBeginsAgainIfOnlySilenceHasRefusedIt(t *testing.T) {
	for _, c := range []struct {
		unanswered error
		attempts   int
	}{
		{errors.New("did not answer within 1s"), maxAttempts},
		{turnedAway{errors.New("refuses connections")}, 1},
		{remote.ReplyError("NOPERM"), 1},
		{nil, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, attempts := newScene(t), 0
			s.set.Moves, s.set.Interval = &Moves{Board: &move.Board{}}, 50*time.Millisecond
			s.begin()
			refusal := state.Refusal{Reason: "the new server cannot be used", Unanswered: c.unanswered}
			m := &plannedMove{c: s.made, plan: func() (*change, error) {
				attempts++
				return nil, refusal
			}}
			call := s.pace.Begin(func() error { return s.made.request(t.Context(), func(*Controller) error { return m.persist() }) })
			if s.pace.Advance(silencePause / 2); attempts != 1 {
				t.Errorf("%v: the move makes %d attempts without a pause", c.unanswered, attempts)
			}
			s.pace.Advance(maxAttempts * silencePause)
			if !call.HasEnded() || !errors.Is(call.Err, refusal) || attempts != c.attempts {
				t.Errorf("%v: the move makes %d attempts, want %d, and ends with %v", c.unanswered, attempts, c.attempts, call.Err)
			}
		})
	}
}

func TestPauseAfterASilenceOutlastsAHandoverThatItHasAdmitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScene(t)
		c := New(s.set, s)
		c.ctx, c.move = t.Context(), &plannedMove{c: c, admitted: true}
		busy := replset.New(c.servers[0].Listed)
		busy.Step(s.Now(), replset.Tick{View: replset.View{HasWeight: true}})
		busy.Step(s.Now(), replset.Begin{Entry: c.servers[0].Listed})
		c.servers[0].node = &node{machine: busy}
		pause := s.pace.Begin(func() error {
			c.mon.Lock()
			defer c.mon.Unlock()
			c.beginTurn()
			defer c.endTurn()
			return c.move.sitOutSilence()
		})
		if s.pace.Advance(3 * silencePause); pause.HasEnded() {
			t.Fatal("the next attempt begins during the handover")
		}
		c.mon.Lock()
		c.servers[0].node = nil
		c.mon.Unlock()
		if s.goesOn(); !pause.HasSucceeded() {
			t.Errorf("the pause does not end with the handover: %v", pause.Err)
		}
	})
}
