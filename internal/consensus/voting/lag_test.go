package voting

import (
	"testing"
	"time"
)

func TestOnlyALastingDelayIsSlow(t *testing.T) {
	const ms, step = time.Millisecond, 10 * time.Millisecond
	// every returns the time of the script that ends at a time, or 0 for none.
	every := func(period, took, otherwise time.Duration) func(time.Duration) time.Duration {
		return func(now time.Duration) time.Duration {
			if now%period == 0 {
				return took
			}
			return otherwise
		}
	}
	for name, c := range map[string]struct {
		probe  time.Duration
		script func(now time.Duration) time.Duration
		want   time.Duration
	}{
		"healthy":                {ms, every(step, 3*ms, 0), 0},
		"far away":               {250 * ms, every(step, 260*ms, 0), 0},
		"busy with stalls":       {ms, every(time.Second, 200*ms, 5*ms), 0},
		"rare stalls":            {ms, every(6*time.Second, 390*ms, ms), 0},
		"slow disk":              {ms, every(200*ms, 150*ms, 0), 150 * ms},
		"slow disk, many reads":  {ms, every(time.Second, 150*ms, ms), 150 * ms},
		"slow disk, few writes":  {ms, every(10*time.Second, 150*ms, 0), 150 * ms},
		"slow disk, far away":    {80 * ms, every(time.Second, 200*ms, 0), 200 * ms},
		"close to the timeout":   {320 * ms, every(step, 0, 0), 320 * ms},
		"beyond the timeout too": {400 * ms, every(step, 0, 0), 400 * ms},
	} {
		var w lagWatch
		now := time.Hour
		run := func(d, probe time.Duration, script func(time.Duration) time.Duration) (longest time.Duration) {
			for end := now + d; now < end; now += step {
				if now%(500*ms) == 0 {
					w.add(now, probe, 400*ms, true, probe < 400*ms)
				}
				if took := script(now); took > 0 {
					w.add(now, took, 400*ms, false, true)
				}
				longest = max(longest, w.lag(now))
			}
			return longest
		}
		if got := run(time.Minute, c.probe, c.script); got != c.want || w.lag(now) != c.want {
			t.Errorf("%s: the lag was up to %v and is %v, want %v", name, got, w.lag(now), c.want)
		}
		if run(diskMemory+5*lagPeriod, ms, every(step, 0, 0)); w.lag(now) != 0 {
			t.Errorf("%s: the idle server stays slow", name)
		}
	}
}

func TestStallIsSoonForgotten(t *testing.T) {
	const timeout, beat = 400 * time.Millisecond, 500 * time.Millisecond
	for scriptAt := time.Duration(0); scriptAt < 14*time.Second; scriptAt += beat {
		var w lagWatch
		now := time.Hour
		run := func(d, took, scriptAt time.Duration) {
			for passed := time.Duration(0); passed < d; passed += beat {
				now += beat
				w.add(now, took, timeout, true, took < timeout)
				if passed == scriptAt {
					w.add(now, took, timeout, false, took < timeout)
				}
			}
		}
		run(time.Second, time.Millisecond, -1)
		if run(14*time.Second, timeout, scriptAt); !w.timesOut(now, timeout) {
			t.Fatal("the stall is not noticed")
		}
		if run(2*lagPeriod, time.Millisecond, -1); w.timesOut(now, timeout) {
			t.Errorf("after a script at %v, the server still times out", scriptAt)
		}
		if run(3*lagPeriod, time.Millisecond, -1); w.lag(now) != 0 {
			t.Errorf("after a script at %v, the server stays slow", scriptAt)
		}
	}
}

func TestStatusNamesTheSlowServer(t *testing.T) {
	f := newFixture(t, 3, FsyncAlways, func(s *Settings) { s.Timeout = 400 * time.Millisecond }).initialised()
	f.set.Start()
	f.clock.pass(time.Second)
	for range 12 {
		f.models[1].silent = true
		for i := range f.models {
			f.set.Call(Call{Server: i, Script: read}, func(Answer) {})
		}
		f.clock.pass(200 * time.Millisecond)
		f.models[1].answer()
		f.clock.pass(800 * time.Millisecond)
	}
	if s := f.set.Status().Servers; s[0].Lag != 0 || s[1].Lag != 200*time.Millisecond || s[1].TimesOut || s[1].State != StateVotes {
		t.Errorf("the servers are %+v", s)
	}
}
