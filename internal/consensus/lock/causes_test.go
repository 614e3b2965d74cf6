package lock

import (
	"testing"
	"time"

	"ringmain/internal/consensus/misfit"
)

// expectCause checks the cause with which a command fails, and that the reply has the same error.
func (sc *scene) expectCause(line string, want misfit.Cause) {
	sc.t.Helper()
	var reply string
	var err *misfit.Error
	p := sc.proxies[0]
	p.engine.Do(p.parse(line), func(r []byte, e *misfit.Error) { reply, err = string(r), e })
	sc.until(func() bool { return reply != "" })
	if err == nil || err.Cause != want || reply != "-"+err.Error()+"\r\n" {
		sc.t.Errorf("%s: got %q and %#v, want the cause %d", line, reply, err, want)
	}
}

func TestRefusalsHaveTheirCausesWhateverThePatternIsCalled(t *testing.T) {
	sc := newScene(t, 3, 1, func(s *Settings) {
		p := &s.Patterns[0]
		p.Name, p.MaxHold, p.Fencing = "more than max_ttl", 2*time.Second, false
	})
	sc.expect(0, "SET lock:a t NX EX 60", "+OK")
	sc.pass(5 * time.Second)
	for line, want := range map[string]misfit.Cause{
		"SET lock:a t NX EX 61": misfit.LongTTL, "SET lock:a t NX PX 99": misfit.ShortTTL, "SETNX lock:a t": misfit.NoTTL,
		"SET lock:a t XX EX 60": misfit.LongHold, "DEL lock:a": misfit.Delete, "INCR lock:a": misfit.Unsupported,
		"SET lock:a u XX EX 1": misfit.Unsupported, "EVAL x 1 lock:a": misfit.UnknownScript, "RINGMAIN.FENCE lock:a t": misfit.NoFencing,
		"SET lock:a ~ NX EX 1": misfit.Other, "SET lock:a": misfit.None, "SET lock:a t NX XX": misfit.None,
		"SET lock:a t NX PX x": misfit.None, "SET lock:a t NX PX 0": misfit.None, "EVALSHA x 1 lock:a": misfit.None,
	} {
		sc.expectCause(line, want)
	}
	sc.cutOff(0, 0, 1)
	sc.expectCause("GET lock:b", misfit.None)
}

func TestLockKeepsTheCauseOfItsFencingNumber(t *testing.T) {
	sc := newScene(t, 3, 1)
	sc.fences.(*counterFences).err = &misfit.Error{Cause: misfit.Overload, Text: "TRYAGAIN later"}
	sc.expectCause("RINGMAIN.LOCK lock:a t PX 1000", misfit.Overload)
}
