package coordination

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"ringmain/internal/remote"
)

// After the loss of the store, the former coordinator can have had a higher term.
func TestCoordinatorClosesTheConnectionsOfEveryOtherTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, p := newFakeWorld(t), durablePlan("abc")
		p.Term = 1
		w.clients[0] = "id=1 name=ringmain-control-1\nid=2 name=ringmain-control-2\nid=3 name=ringmain-control-3-copier\nid=4 name=application\n"
		c := w.coordinate(p)
		if _, err := c.Call(t.Context(), 0, 0, "PING"); err != nil {
			t.Fatal(err)
		}
		w.Advance(0)
		if slices.Sort(w.killed); !slices.Equal(slices.Compact(w.killed), []string{"1", "3"}) {
			t.Errorf("the coordinator of term 2 closes the connections %v", w.killed)
		}
	})
}

// lapsingWorld is a fakeWorld in which the first PING fails. lapse is called then.
type lapsingWorld struct {
	*fakeWorld
	lapse func() error
	pings int
}

func (w *lapsingWorld) Call(ctx context.Context, server, database int, args ...string) ([]byte, error) {
	if args[0] == "PING" {
		if w.pings++; w.pings == 1 {
			return nil, w.lapse()
		}
	}
	return w.fakeWorld.Call(ctx, server, database, args...)
}

func (w *lapsingWorld) CallAt(ctx context.Context, _ string, args ...string) ([]byte, error) {
	return w.Call(ctx, 0, 0, args...)
}

func TestCommandThatTheRoleHasKeptBackIsSentAfterARenewal(t *testing.T) {
	for _, c := range []struct { // the first failure ends the test
		name      string
		err       error
		meanwhile func(*fakeWorld)
		pings     int
	}{
		{"the store confirms the role", remote.ErrNoPermit, func(*fakeWorld) {}, 2},
		{"another proxy has the role", remote.ErrNoPermit, func(w *fakeWorld) { w.value, w.revision = "", w.revision+1 }, 1},
		{"the store fails for a while", remote.ErrNoPermit, func(w *fakeWorld) { w.storeFails = true }, 2},
		{"it may have been executed", errors.New("closed the connection"), func(*fakeWorld) {}, 1},
	} {
		for _, byAddress := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				w, p := &lapsingWorld{fakeWorld: newFakeWorld(t)}, durablePlan("abc")
				w.value = p.Encode()
				w.lapse = func() error {
					w.Wait(t.Context(), w.Clock()+testPermit, nil)
					w.mu.Lock()
					defer w.mu.Unlock()
					c.meanwhile(w.fakeWorld)
					return c.err
				}
				call := w.Begin(func() (err error) {
					set := CoordinatorSettings{Pace: w, Last: &p, Permit: testPermit, Margin: testMargin, Retry: testRetry}
					if coordinator := TakeRole(t.Context(), set, w, "next"); byAddress {
						_, err = coordinator.CallAt(t.Context(), "a", "PING")
					} else {
						_, err = coordinator.Call(t.Context(), 0, 0, "PING")
					}
					return err
				})
				if w.Advance(5 * testPermit); w.storeFails && w.pings != 1 {
					t.Errorf("%s: the command is sent %d times without the role", c.name, w.pings)
				}
				w.failStore(false)
				w.Advance(testPermit)
				if !call.HasEnded() || call.HasSucceeded() != (c.pings == 2) || w.pings != c.pings {
					t.Errorf("%s: the command is sent %d times, want %d, and ends with %v", c.name, w.pings, c.pings, call.Err)
				}
			})
		}
	}
}
