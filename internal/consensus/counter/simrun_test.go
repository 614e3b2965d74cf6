package counter

import (
	"slices"
	"strings"
	"time"

	"ringmain/internal/consensus/voting"
)

// injectFaults causes random faults, one after another.
func (s *sim) injectFaults() {
	if s.settled {
		return
	}
	s.in(2*s.pause(), s.injectFaults)
	v := s.servers[s.rng.IntN(len(s.servers))]
	if s.mostlyWipes && s.rng.IntN(4) > 0 {
		s.wipe(v)
		return
	}
	switch s.rng.IntN(8) {
	case 0, 1: // a restart, which loses messages but no data
		v.restart(s)
	case 2, 3:
		if !v.paused && !v.down {
			v.paused = true
			s.in(2*s.pause(), v.resume)
		}
	case 4:
		s.wipe(v)
		if s.rng.IntN(2) == 0 { // and another one a little later
			other := s.servers[s.rng.IntN(len(s.servers))]
			s.in(s.pause(), func() { s.wipe(other) })
		}
	case 5: // a proxy is killed
		i := s.rng.IntN(len(s.proxies))
		s.trace("proxy %d is killed", s.proxies[i].name)
		s.proxies[i].dead = true
		s.proxies[i] = s.newProxy()
	case 6:
		if s.unequalClocks {
			s.proxies[s.rng.IntN(len(s.proxies))].wallOffset = s.wrongTime()
		}
	}
}

// repairs lets proxies repair the servers without an identity, again and again.
func (s *sim) repairs() {
	if s.settled {
		return
	}
	if s.mostlyWipes {
		s.in(s.pause()/4, s.repairs)
	} else {
		s.in(5*time.Millisecond+s.pause(), s.repairs)
	}
	for _, v := range s.servers {
		if v.identity == 0 {
			s.repair(s.proxies[s.rng.IntN(len(s.proxies))], v)
		}
	}
}

func (v *simServer) restart(s *sim) {
	if v.down {
		return
	}
	s.trace("server %d restarts", v.index)
	v.down, v.paused, v.kept = true, false, nil
	s.in(s.pause(), func() { v.down = false })
}

func (v *simServer) resume() {
	if !v.paused {
		return
	}
	v.paused = false
	kept := v.kept
	v.kept = nil
	for _, f := range kept {
		f()
	}
}

// wipe deletes a server's data, but only if a majority of the servers stays intact.
func (s *sim) wipe(v *simServer) {
	intact := 0
	for _, other := range s.servers {
		if other.identity > 0 && other != v {
			intact++
		}
	}
	if intact < len(s.servers)/2+1 {
		return
	}
	s.trace("server %d is emptied", v.index)
	s.wipes += int(oneIf(v.identity > 0))
	v.Keys = map[string]string{}
	v.identity, v.mark = 0, ""
}

// run simulates until all commands have a reply, and returns the first violation, or "".
func (s *sim) run() string {
	for (s.left > 0 || s.open > 0) && s.now < 20*time.Second && s.violation == "" {
		s.step()
	}
	if s.violation != "" {
		return s.violation
	}
	s.settle()
	s.check()
	return s.violation
}

// step runs the next event.
func (s *sim) step() {
	e := s.next()
	s.now = e.at
	e.f()
}

// settle ends all faults, and reads every counter.
func (s *sim) settle() {
	s.settled = true
	s.loss, s.double, s.slow = 0, 0, 0
	for _, v := range s.servers {
		v.down = false
		v.resume()
	}
	p := s.newProxy()
	s.trace("the end: proxy %d", p.name)
	for _, key := range s.keys {
		s.readAtEnd(p, key)
	}
}

// readAtEnd reads a counter or text, or allocates a fencing number, with up to 20 attempts.
func (s *sim) readAtEnd(p *simProxy, key string) {
	const id = 99 // of a client that sends nothing else
	c := &clientCall{key: key, sent: s.now, read: true}
	for range 20 {
		replied := false
		end := func() { replied = true }
		switch {
		case strings.HasPrefix(key, textRegister):
			s.load(p, id, strings.TrimPrefix(key, textRegister), c, end)
		case strings.HasPrefix(key, fenceRegister):
			s.nextNumber(p, key, c, end)
		default:
			s.execute(p, id, "get", key, 0, c, end)
		}
		for !replied {
			s.step()
		}
		if c.answered {
			c.ended = s.now
			s.trace("the end: %s is %d", key, c.n)
			s.calls = append(s.calls, c)
			return
		}
		failed := *c // an attempt to allocate a number may have counted
		s.calls = append(s.calls, &failed)
	}
	s.fail("%s cannot be read at the end", key)
}

// check compares the replies with what counters promise.
func (s *sim) check() {
	if s.violation != "" {
		return
	}
	if s.mixed {
		s.checkMixed()
		return
	}
	for _, key := range s.keys {
		s.checkKey(key)
	}
	if s.texts != nil {
		s.checkTexts()
	}
}

// checkMixed checks whether a single integer could have given the same replies. It leaves out simulations for which
// this would take too long.
func (s *sim) checkMixed() {
	if s.log.Counts().Unknown > 5 {
		return
	}
	err := s.log.Check(5 * time.Second)
	if err != nil && strings.Contains(err.Error(), "not checked within") {
		return
	}
	s.checked = true
	if err != nil {
		s.fail("%v", err)
	}
}

// checkKey checks a counter that was only changed by INCR: each number is returned once, none is lower than an earlier
// one, no acknowledged change is missing, and there are not more changes than commands.
func (s *sim) checkKey(key string) {
	var answered []*clientCall
	acknowledged, uncertain := int64(0), int64(0) // increments
	returned := map[int64]bool{}                  // by increments
	for _, c := range s.calls {
		switch {
		case c.key != key:
		case c.answered && c.read:
			answered = append(answered, c)
		case c.answered:
			answered = append(answered, c)
			acknowledged++
			if returned[c.n] {
				s.fail("%s: %d was drawn twice", key, c.n)
			}
			returned[c.n] = true
		case !c.read && !c.refused:
			uncertain++
		}
	}
	byEnd := slices.Clone(answered)
	slices.SortStableFunc(byEnd, func(a, b *clientCall) int { return int(a.ended - b.ended) })
	s.checkOrder(key, answered, byEnd)
	last := byEnd[len(byEnd)-1]
	if last.n < acknowledged || last.n > acknowledged+uncertain {
		s.fail("%s: %d in the end, after %d acknowledged and %d uncertain increments", key, last.n, acknowledged, uncertain)
	}
}

// checkOrder checks that no number is lower than one that was returned before the command was sent, or higher than the
// number of increments so far. byEnd has the same calls, ordered by the time of their reply.
func (s *sim) checkOrder(key string, calls, byEnd []*clientCall) {
	slices.SortStableFunc(calls, func(a, b *clientCall) int { return int(a.sent - b.sent) })
	highest, i := int64(0), 0 // highest number that was returned before c was sent
	for _, c := range calls {
		for ; i < len(byEnd) && byEnd[i].ended < c.sent; i++ {
			highest = max(highest, byEnd[i].n)
		}
		if c.n < highest || c.n == highest && !c.read {
			s.fail("%s: %d at %v, after %d was returned", key, c.n, c.ended, highest)
		}
		increments := int64(0) // that may have been executed before c ended
		for _, other := range s.calls {
			if other.key == key && !other.read && !other.refused && other.sent <= c.ended {
				increments++
			}
		}
		if c.n > increments {
			s.fail("%s: %d at %v, after only %d increments", key, c.n, c.ended, increments)
		}
	}
}

// checkBallots checks the ballots that a server has promised. Only a repair may begin an epoch, and nothing may use up the numbers of one.
func (s *sim) checkBallots(c voting.Call, a voting.Answer) {
	if c.Script == floorScript {
		floor, _ := parseBallot(c.Args[0])
		s.epoch = max(s.epoch, floor.n>>epochBits)
	}
	if c.Script == prepareScript && len(a.Values) > 1 {
		b, _, _ := splitRecord(a.Values[1].Text)
		if b.n>>epochBits > s.epoch || b.n%(1<<epochBits) > 1<<24 {
			s.fail("the ballot %v was promised in the epoch %d", b, s.epoch)
		}
	}
}
