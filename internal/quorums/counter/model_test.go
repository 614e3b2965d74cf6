package counter

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/quorums/voting"
)

// acceptor simulates a server. It does what the scripts do, which TestModelMatchesScriptsOnRealServer checks.
type acceptor struct {
	keys    map[string]string
	process string
	// noPromises makes the acceptor ignore its promises, for a mutant.
	noPromises bool
}

func newAcceptor() *acceptor { return &acceptor{keys: map[string]string{}} }

// run executes a script.
func (a *acceptor) run(s *voting.Script, keys, args []string) []voting.Value {
	switch s {
	case prepareScript:
		return a.prepare(keys[0], args[0], args[1])
	case acceptScript:
		return a.accept(keys[0], args[0], args[1])
	case readScript:
		r := a.keys[keys[0]]
		return reply(succeeded, r[min(ballotLen, len(r)):min(87, len(r))])
	case textScript:
		r := a.keys[keys[0]]
		if r != "" && r[ballotLen:2*ballotLen] == args[0] {
			return reply(succeeded, args[0])
		}
		return reply(succeeded, r[min(ballotLen, len(r)):])
	case promiseScript:
		var v []voting.Value
		for _, name := range keys {
			v = append(v, a.prepare(name, args[0], "0")...)
		}
		return v
	case proposeScript:
		var v []voting.Value
		for i, name := range keys {
			answer := a.accept(name, args[0], args[0]+args[i+1])
			v = append(v, voting.Value{Int: answer[0].Int})
		}
		return v
	}
	return a.runForRepair(s, keys, args)
}

// reply returns the values of a script's reply: a number, perhaps followed by a text.
func reply(status int64, text ...string) []voting.Value {
	v := make([]voting.Value, 1, 2)
	v[0].Int = status
	for _, s := range text {
		v = append(v, voting.Value{Text: s})
	}
	return v
}

// prepare promises a ballot for a register. If maxKeys is "0", there is no limit.
func (a *acceptor) prepare(register, ballot, maxKeys string) []voting.Value {
	r, exists := a.keys[register]
	if !exists {
		if floor, ok := a.keys[floorKey]; ok && floor >= ballot {
			return reply(rejected, floor)
		}
		if limit, _ := strconv.Atoi(maxKeys); limit > 0 && len(a.keys) >= limit {
			return reply(full)
		}
		a.keys[register] = ballot + noBallot
		return reply(succeeded, "")
	}
	if r[:ballotLen] >= ballot && !a.noPromises {
		return reply(rejected, r[:ballotLen])
	}
	a.keys[register] = ballot + r[ballotLen:]
	return reply(succeeded, r[ballotLen:])
}

// accept writes a register unless a higher ballot was promised.
func (a *acceptor) accept(register, ballot, content string) []voting.Value {
	promise := a.keys[floorKey]
	if r, exists := a.keys[register]; exists {
		promise = r[:ballotLen]
	}
	if promise > ballot && !a.noPromises {
		return reply(rejected, promise)
	}
	a.keys[register] = content
	return reply(succeeded)
}

// runForRepair executes one of the scripts that only repairs use.
func (a *acceptor) runForRepair(s *voting.Script, keys, args []string) []voting.Value {
	switch s {
	case begunScript:
		return []voting.Value{{Text: a.keys[refillKey]}}
	case floorScript:
		a.keys[floorKey], a.keys[refillKey] = args[0], args[0]
		return nil
	case filledScript:
		delete(a.keys, refillKey)
		return nil
	case scanScript:
		v := []voting.Value{{Text: a.process}, {Text: "0"}}
		for _, name := range slices.Sorted(maps.Keys(a.keys)) {
			if strings.HasPrefix(name, clientRegister) || strings.HasPrefix(name, "__ringmain:r:") && name != floorKey {
				v = append(v, voting.Value{Text: name})
			}
		}
		return page(v, args)
	case missingScript:
		var v []voting.Value
		for _, name := range keys {
			if r := a.keys[name]; r[:min(ballotLen, len(r))] < args[0] {
				v = append(v, voting.Value{Text: name})
			}
		}
		return v
	case copyScript:
		for i, name := range keys {
			r := a.keys[name]
			if r[min(ballotLen, len(r)):min(2*ballotLen, len(r))] <= args[i+1][:ballotLen] {
				a.keys[name] = args[0] + args[i+1]
			}
		}
		return nil
	}
	panic("the model does not know the script " + s.Name)
}

// page returns one part of a scan's result. all is the complete result: the run id and a cursor, followed by the names.
// args are the arguments of scanScript, which select the part. The returned cursor is that of the next part.
func page(all []voting.Value, args []string) []voting.Value {
	from, _ := strconv.Atoi(args[0])
	count, _ := strconv.Atoi(args[1])
	list := all[min(2+from, len(all)):]
	cursor := "0"
	if len(list) > count {
		list, cursor = list[:count], strconv.Itoa(from+count)
	}
	return append([]voting.Value{all[0], {Text: cursor}}, list...)
}

// reliableServers are servers that answer at once and never fail, unless barred.
type reliableServers struct {
	acceptors []*acceptor
	barred    []string
	calls     int
}

func newReliableServers(n int) *reliableServers {
	c := &reliableServers{barred: make([]string, n)}
	for range n {
		c.acceptors = append(c.acceptors, newAcceptor())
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
	done(voting.Answer{Values: c.acceptors[call.Server].run(call.Script, call.Keys, call.Args)})
}

func (c *reliableServers) Barred(server int, _ voting.Kind) string { return c.barred[server] }
func (c *reliableServers) Missing(voting.Kind) string {
	return `1/3 servers of quorum "safe" can vote: a is down`
}
func (c *reliableServers) StragglerWait(took time.Duration) time.Duration {
	return 3*took + time.Millisecond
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
