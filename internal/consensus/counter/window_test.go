package counter

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
)

// busyServers are servers that execute one script at a time. service is the time that each script takes. If a
// script is not finished within timeout, its caller gets no answer, but the script is still executed.
type busyServers struct {
	*reliableServers
	clock            *eventClock
	service, timeout time.Duration
	free             []time.Duration // when each server has executed all its requests
}

func (s *busyServers) Call(c voting.Call, done func(voting.Answer)) {
	if s.free == nil {
		s.free = make([]time.Duration, s.Len())
	}
	executedAt := max(s.free[c.Server], s.clock.now) + s.service
	s.free[c.Server] = executedAt
	late := executedAt-s.clock.now > s.timeout
	s.clock.After(executedAt-s.clock.now, func() {
		s.reliableServers.Call(c, func(a voting.Answer) {
			if !late {
				done(a)
			}
		})
	})
	if late {
		s.clock.After(s.timeout, func() { done(voting.Answer{Outcome: voting.Unknown, Reason: "did not answer"}) })
	}
}

// eventClock is a clock with the event queue of a simulation, for many timers.
type eventClock struct{ sim }

func (c *eventClock) Now() voting.Instant { return voting.Instant{Monotonic: c.now, Wall: c.now} }

func (c *eventClock) After(d time.Duration, f func()) voting.Timer {
	timer := &manualTimer{}
	c.in(d, func() {
		if !timer.done {
			timer.done = true
			f()
		}
	})
	return timer
}

func (c *eventClock) pass(d time.Duration) {
	end := c.now + d
	for len(c.events) > 0 && c.events[0].at <= end {
		c.step()
	}
	c.now = end
}

// newBusyServers returns three busyServers and an Engine that uses them.
func newBusyServers() (*busyServers, *Engine) {
	s := &busyServers{reliableServers: newReliableServers(3), clock: &eventClock{}, service: 50 * time.Microsecond, timeout: 50 * time.Millisecond}
	p := Pattern{Name: "counters[0]", Deadline: 2 * time.Second, MaxBatch: 4096}
	return s, New(Settings{Patterns: []Pattern{p}, FenceDeadline: time.Second, NodeTimeout: s.timeout}, s, s.clock, rand.New(rand.NewPCG(1, 2)), 7)
}

func TestBurstIsExecutedWithinServerCapacity(t *testing.T) {
	s, e := newBusyServers()
	const keys = 10_000 // with two rounds for each key, the servers are busy for a second
	replies := map[byte]int{}
	for i := range keys {
		e.Do(command(fmt.Sprintf("incr k%d", i)), func(reply []byte, _ *misfit.Error) { replies[reply[0]]++ })
	}
	s.clock.pass(2 * time.Second)
	if replies[':'] != keys {
		t.Errorf("%d of %d are done, %d are refused or unknown, after %d rounds", replies[':'], keys, replies['-'], e.Stats().Rounds)
	}
	if n := e.Stats().Rounds; n > 2*keys+keys/10 {
		t.Errorf("%d rounds", n)
	}
}

func TestOverloadIsNotUncertain(t *testing.T) {
	s, e := newBusyServers()
	s.service = 200 * time.Microsecond
	const keys = 15_000 // the servers are busy for six seconds
	done, refused, other := 0, 0, 0
	for i := range keys {
		e.Do(command(fmt.Sprintf("incr k%d", i)), func(reply []byte, _ *misfit.Error) {
			switch {
			case reply[0] == ':':
				done++
			case strings.HasPrefix(string(reply), "-NOQUORUM"):
				refused++
			default:
				other++
			}
		})
	}
	s.clock.pass(2*time.Second + sweepEvery)
	if done < keys/4 || other > keys/100 || done+refused+other != keys {
		t.Errorf("%d of %d are done, %d refused, %d have another reply", done, keys, refused, other)
	}
	if e.Stats().Waiting != 0 {
		t.Errorf("%d wait", e.Stats().Waiting)
	}
}

func TestSlowServersGetFewerRequestsAtOnce(t *testing.T) {
	s, e := newBusyServers()
	s.service = 500 * time.Microsecond // a hundred requests take the whole timeout
	replies := map[byte]int{}
	for i := range 3000 {
		e.Do(command(fmt.Sprintf("incr k%d", i)), func(reply []byte, _ *misfit.Error) { replies[reply[0]]++ })
	}
	s.clock.pass(2*time.Second + sweepEvery)
	if replies[':'] < 1000 || replies[':']+replies['-'] != 3000 {
		t.Errorf("%d of 3000 are done, %d refused", replies[':'], replies['-'])
	}
	s.service = 50 * time.Microsecond // the servers are fast again
	s.clock.pass(time.Second)
	clear(replies)
	for i := range 5000 {
		e.Do(command(fmt.Sprintf("incr l%d", i)), func(reply []byte, _ *misfit.Error) { replies[reply[0]]++ })
	}
	s.clock.pass(time.Second)
	if replies[':'] != 5000 {
		t.Errorf("%d of 5000 are done, %d refused", replies[':'], replies['-'])
	}
}

func TestFencingNumbersDoNotWaitBehindCounters(t *testing.T) {
	s, e := newBusyServers()
	for i := range 10_000 {
		e.Do(command(fmt.Sprintf("incr k%d", i)), func([]byte, *misfit.Error) {})
	}
	drawn := 0
	e.Next(3, func(_ int64, err error) {
		if err == nil {
			drawn++
		}
	})
	s.clock.pass(100 * time.Millisecond)
	if drawn != 1 {
		t.Error("no fencing number after 100 ms")
	}
}
