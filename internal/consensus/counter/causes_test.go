package counter

import (
	"strings"
	"testing"

	"ringmain/internal/consensus/misfit"
)

// expectCause checks the cause with which a command fails at once, and that the reply has the same error.
func (f *fixture) expectCause(t *testing.T, line string, want misfit.Cause) {
	t.Helper()
	var reply string
	var err *misfit.Error
	f.engine.Do(command(line), func(r []byte, e *misfit.Error) { reply, err = string(r), e })
	if err == nil || err.Cause != want || reply != "-"+err.Error()+"\r\n" {
		t.Errorf("%.40s: got %q and %#v, want the cause %d", line, reply, err, want)
	}
}

func TestOnlyAValueThatRedisWouldStoreIsAMisfit(t *testing.T) {
	for name, want := range map[string]misfit.Cause{"set": misfit.NotInteger, "setnx": misfit.NotInteger, "getset": misfit.NotInteger, "incrby": misfit.None} {
		newFixture(3).expectCause(t, name+" a x", want)
	}
}

func TestRefusalsHaveTheirCausesWhateverThePatternIsCalled(t *testing.T) {
	f := newFixture(3, func(p *Pattern) { p.Name = "more than max_ttl" })
	f.do("set full 9223372036854775807")
	for line, want := range map[string]misfit.Cause{
		"append a 1": misfit.Unsupported, "set a 1 ex 1": misfit.Expiry, "incr " + strings.Repeat("k", maxKeyLen+1): misfit.Other,
		"incr a b": misfit.None, "set a 1 what": misfit.None, "decrby a -9223372036854775808": misfit.None, "incr full": misfit.None,
	} {
		f.expectCause(t, line, want)
	}
	f.engine.waiting = maxWaiting
	f.expectCause(t, "incr a", misfit.Overload)
	f.expectCause(t, "del a b", misfit.Overload)
	var err error
	if f.engine.Next(0, func(_ int64, e error) { err = e }); err == nil || misfit.From(err).Cause != misfit.Overload {
		t.Errorf("a fencing number fails with %#v", err)
	}
}
