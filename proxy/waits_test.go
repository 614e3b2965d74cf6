package proxy

import (
	"testing"
	"time"

	"ringmain/internal/metric"
	"ringmain/proxy/session"
)

// waitsFor lets time pass in the steps in which commands are tried again. Like a loop, it repeats the input that the session has left.
func (sc *scene) waitsFor(d time.Duration, input string) {
	for range d / session.MaxPause {
		sc.retries()
		sc.sends(input)
	}
}

// expectsWait checks the only wait for server 0. With the cause "", there must be none.
func (f *poolScene) expectsWait(cause metric.WaitCause, oldest time.Duration) {
	f.Helper()
	got := f.core.Stats().Servers[0].Waits
	if cause == "" && len(got) == 0 {
		return
	}
	if len(got) != 1 || got[0].Cause != cause || got[0].Commands != 1 || got[0].Oldest < oldest || got[0].Oldest > oldest+session.MaxPause {
		f.Errorf("the waits are %+v, want one of %v with the cause %q", got, oldest, cause)
	}
}

func TestCommandForANodeThatIsDownIsAWaitAfterASecond(t *testing.T) {
	const get = "GET a\r\n"
	f := newWaitingScene(t, 1)
	f.core.Servers.Server(0).SetDown("does not answer")
	f.sends(get)
	f.waitsFor(time.Second/2, get)
	f.expectsWait("", 0)
	f.waitsFor(2*time.Second, get)
	f.expectsWait(metric.WaitDown, 2500*time.Millisecond)
}

func TestHeldCommandKeepsItsAgeWhenItIsWokenInVain(t *testing.T) {
	const get = "GET a\r\n"
	f := newPoolScene(t, 1)
	server := f.core.Servers.Server(0)
	server.Hold()
	f.sends(get)
	f.waitsFor(time.Second, get)
	server.Pause()
	server.Resume()
	f.sends(get)
	f.waitsFor(time.Second, get)
	f.expectsWait(metric.WaitHeld, 2*time.Second)

	server.Release()
	f.runIteration()
	f.sends(get)
	f.answers(0, ":1\r\n")
	server.Hold()
	f.sends(get)
	f.expectsWait("", 0)
}
