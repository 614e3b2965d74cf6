package counter

import (
	"errors"
	"slices"
	"time"

	"ringmain/internal/consensus/voting"
	"ringmain/internal/testkit/registers"
)

// reliableServers are servers that answer at once and never fail, unless barred.
type reliableServers struct {
	acceptors []*registers.Acceptor
	barred    []string
	calls     int
}

func newReliableServers(n int) *reliableServers {
	c := &reliableServers{barred: make([]string, n)}
	for range n {
		c.acceptors = append(c.acceptors, registers.New())
	}
	return c
}

func (c *reliableServers) Len() int { return len(c.acceptors) }

func (c *reliableServers) Call(call voting.Call, done func(voting.Answer)) {
	c.calls++
	if why := c.barred[call.Server]; why != "" {
		done(voting.Answer{Outcome: voting.NotDone, Reason: why})
		return
	}
	done(voting.Answer{Values: c.acceptors[call.Server].Run(call.Script, call.Keys, call.Args)})
}

func (c *reliableServers) Barred(server int, _ voting.Kind) string { return c.barred[server] }
func (c *reliableServers) Missing(voting.Kind) string {
	return `1/3 servers of quorum "safe" can vote: a is down`
}
func (c *reliableServers) StragglerWait(took time.Duration) time.Duration {
	return 3*took + time.Millisecond
}

func (c *reliableServers) Supersede(server, _ int, done func([]int, error)) {
	done(otherVoters(c, server))
}

// otherVoters returns a majority without one server, for models whose seats never have two servers.
func otherVoters(all voting.Servers, server int) (voters []int, err error) {
	for i := range all.Len() {
		if i != server && all.Barred(i, voting.Register) == "" {
			voters = append(voters, i)
		}
		if len(voters) > all.Len()/2 {
			return voters, nil
		}
	}
	return nil, errors.New("too few of the other servers can vote")
}

func (c *reliableServers) Era() uint64 { return 1 }

func (c *reliableServers) Persistent() bool { return true }

// manualClock is a clock that only the test advances.
type manualClock struct {
	now    time.Duration
	timers []*manualTimer
}

type manualTimer struct {
	at   time.Duration
	f    func()
	done bool
}

func (t *manualTimer) Stop() bool {
	pending := !t.done
	t.done = true
	return pending
}

func (c *manualClock) Now() voting.Instant { return voting.Instant{Monotonic: c.now, Wall: c.now} }

func (c *manualClock) After(d time.Duration, f func()) voting.Timer {
	timer := &manualTimer{at: c.now + d, f: f}
	c.timers = append(c.timers, timer)
	return timer
}

// pass advances the clock by d, and runs the timers that are due.
func (c *manualClock) pass(d time.Duration) {
	for end := c.now + d; ; {
		var next *manualTimer
		for _, timer := range c.timers {
			if !timer.done && timer.at <= end && (next == nil || timer.at < next.at) {
				next = timer
			}
		}
		if next == nil {
			c.now = end
			break
		}
		c.now, next.done = max(c.now, next.at), true
		next.f()
	}
	c.timers = slices.DeleteFunc(c.timers, func(timer *manualTimer) bool { return timer.done })
}
