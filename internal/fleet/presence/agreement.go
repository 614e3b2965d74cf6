package presence

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"ringmain/proxy/tenure"
)

// This file lets the members give each client the same answer. Watch.mu guards all of it.

// blindLimit is how long a member runs without an answer of the store before it names itself again, because nobody could give up a dead
// member meanwhile. It exceeds maxWait, so if the store is down for all, none of them is still patient.
const blindLimit = 12 * time.Second

// agreement is this member's part in it.
type agreement struct {
	// wanted is set if all members have the setting, and agreed while this one answers from the rosters.
	wanted, agreed bool
	// offersPatience is set if the next entry announces the longer limits, and announced once one has done so.
	offersPatience, announced bool

	stint    string              // "" while this member takes no clients
	cessions map[string]*cession // by the stint of each other member that takes clients
	round    int                 // see tenure.Seating
	local    []netip.Prefix      // see tenure.Roster

	dissenters string // as reportDissenters has logged them
}

// cession is the return of another member's clients.
type cession struct {
	place string        // of that member
	since time.Duration // from when its clients can have been sent here
	// dropped is set once this member has none of them, and told when the store knows that.
	dropped bool
	told    time.Duration
	// over is set when no member sends them here any more.
	over bool
}

// isPatient reports whether the longer limits apply.
func (a *agreement) isPatient() bool { return a.offersPatience && a.announced }

// isCeding reports whether this member refuses the clients of another.
func (a *agreement) isCeding() bool {
	for _, c := range a.cessions {
		if !c.over {
			return true
		}
	}
	return false
}

// ceded returns the stints whose clients this member has dropped, sorted, and whether these are all.
func (a *agreement) ceded() (stints []string, all bool) {
	for stint, c := range a.cessions {
		if c.dropped {
			stints = append(stints, stint)
		}
	}
	slices.Sort(stints)
	return stints, len(stints) == len(a.cessions)
}

// decideRule chooses between the two rules. A member is only patient while all others answer from the rosters, and these do so for as
// long as any member is patient.
func (w *Watch) decideRule(listed []string) {
	r, a := w.judge.roll, &w.agreement
	isInformed := r.read > 0 && !w.blind
	a.wanted = isInformed && w.listeners.Agree
	allAgreed, anyPatient := true, r.written.Patient
	var dissenters []string
	for _, m := range r.others {
		if !m.Gone {
			allAgreed = allAgreed && m.Agreed
			anyPatient = anyPatient || m.Patient
		}
		if m.mayAnswer(listed) && !m.Agree {
			a.wanted = false
			dissenters = append(dissenters, m.Sentinels...)
		}
	}
	w.reportDissenters(dissenters)
	wasAgreed := a.agreed
	a.agreed = a.wanted || isInformed && anyPatient
	a.offersPatience = a.wanted && allAgreed && (a.offersPatience || wasAgreed && w.office.IsSettled())
	a.announced = a.announced && a.offersPatience
}

// mayAnswer reports whether clients can still ask the member. One that has been given up may only lack the store.
func (m *member) mayAnswer(listed []string) bool {
	return !m.Gone || !m.Leaving && slices.Contains(listed, m.id)
}

// reportDissenters logs the Sentinel listeners that lack the setting, if this member has it and they are news.
func (w *Watch) reportDissenters(addresses []string) {
	list := ""
	if w.listeners.Agree {
		slices.Sort(addresses)
		list = strings.Join(addresses, " ")
	}
	if list != "" && list != w.agreement.dissenters {
		w.set.Log.Warn("agree has no effect, because other members lack it: set it on their Sentinel listeners", "listeners", list)
	}
	w.agreement.dissenters = list
}

// trackCessions begins a cession for each new stint, and advances the others. Unless hasGuests is set, it drops nobody, and a new
// stint begins a round instead.
func (w *Watch) trackCessions(present []*member, hasGuests bool, now time.Duration) {
	a, isSettled := &w.agreement, w.office.IsSettled()
	next := map[string]*cession{}
	for _, m := range present {
		c := a.cessions[m.Stint]
		switch {
		case c == nil:
			c = &cession{place: m.place(), since: w.judge.roll.lastPresent[m.place()]}
			if !hasGuests {
				a.round++
			}
		case isSettled:
			c.dropped = true
		}
		// Whoever has written since then has read it.
		allKnow := c.told > 0 && (now-c.told > agreedGoneAfter || !slices.ContainsFunc(present, func(m *member) bool { return m.changed <= c.told }))
		if !hasGuests || allKnow {
			c.dropped, c.over = true, true
		}
		if c.dropped {
			w.judge.roll.lastPresent[c.place] = m.madeAfter
		}
		next[m.Stint] = c
	}
	a.cessions = next
}

// agree brings the agreement up to date, and tells the event loops. listed has the other members without their earlier processes. It
// returns Standing.Rosters.
func (w *Watch) agree(listed []string, now time.Duration) map[string]*tenure.Roster {
	r, a := w.judge.roll, &w.agreement
	if w.standing.Away {
		a.stint = ""
	}
	var present []*member
	for _, id := range listed {
		if m := r.others[id]; m.isPresent() {
			present = append(present, m)
		}
	}
	slices.SortFunc(present, func(a, b *member) int { return cmp.Compare(a.Stint, b.Stint) })
	wasAgreed, round, local := a.agreed, a.round, a.local
	a.local = r.localClients()
	w.decideRule(listed)
	w.trackCessions(present, wasAgreed && a.agreed && w.judge.hasServed, now)
	if !a.agreed {
		if wasAgreed {
			w.set.Log.Info("this proxy names itself to Sentinel clients again, because a member lacks agree, or the store does not answer")
			w.office.Seat(&tenure.Seating{})
		}
		return nil
	}
	if (!wasAgreed || a.round != round || !slices.Equal(a.local, local)) && (w.strict == nil || !w.strict.Valid()) {
		w.strict = w.office.Lease(now + freezeLimit)
	}
	w.seat(present)
	return w.rosters(present, a.stint != "")
}

// seat gives the event loops a new Seating if it differs.
func (w *Watch) seat(present []*member) {
	next := &tenure.Seating{Own: w.set.Incarnation, Rosters: w.rosters(present, true), Returning: map[string]time.Duration{},
		Strict: w.strict, Round: w.agreement.round}
	for stint, c := range w.agreement.cessions {
		if !c.over {
			next.Returning[stint] = c.since
		}
	}
	sameOrder := func(a, b *tenure.Roster) bool {
		return a.Host == b.Host && slices.Equal(a.Local, b.Local) &&
			slices.EqualFunc(a.Members, b.Members, func(a, b tenure.Member) bool { return a.Address == b.Address })
	}
	if was := w.office.Seating(); next.BeginsRound(was) || !maps.Equal(was.Returning, next.Returning) || !maps.EqualFunc(was.Rosters, next.Rosters, sameOrder) {
		w.office.Seat(next)
	}
}

// rosters returns the roster for each of this member's names.
func (w *Watch) rosters(present []*member, withOwn bool) map[string]*tenure.Roster {
	own := w.judge.roll.self
	host, _ := netip.ParseAddr(own.Host) // invalid if it is unknown
	ceded, _ := w.agreement.ceded()
	all := map[string]*tenure.Roster{}
	for name, address := range own.Masters {
		roster := &tenure.Roster{Host: host, Local: w.agreement.local}
		if withOwn && own.usable() {
			roster.Members = append(roster.Members, tenure.Member{ID: w.set.Incarnation, Address: address, Stint: w.agreement.stint, Ceded: ceded})
		}
		for _, m := range present {
			if address, has := m.seenFrom(own.Host).Masters[name]; has {
				roster.Members = append(roster.Members, tenure.Member{ID: m.id, Address: address, Stint: m.Stint, Ceded: m.Ceded})
			}
		}
		all[name] = roster
	}
	return all
}

// sign adds this member's part in the agreement to its next entry.
func (w *Watch) sign(e *entry) {
	r, a := w.judge.roll, &w.agreement
	e.Agreed, e.Patient, e.Stint = a.agreed, a.offersPatience, a.stint
	var hasCededAll bool
	e.Ceded, hasCededAll = a.ceded()
	// A member that cannot serve yet takes no clients from one that can, and neither does one that is ending the agreement.
	if !e.Away && hasCededAll && (e.Serves || !r.anyTakesClients()) && (e.Agree || !a.agreed) {
		e.Stint = cmp.Or(a.stint, fmt.Sprintf("%.12s-%d", w.set.Incarnation, e.Count))
	}
}

// noteSigned is called when the store has taken an entry.
func (a *agreement) noteSigned(e entry, now time.Duration) {
	a.stint = e.Stint
	a.announced = e.Patient
	for _, stint := range e.Ceded {
		if c := a.cessions[stint]; c != nil && c.told == 0 {
			c.told = now
		}
	}
}

// awaitsOthers reports whether clients are about to change their member, so that the register should be read more often.
func (w *Watch) awaitsOthers() bool {
	a := &w.agreement
	if !a.agreed {
		return false
	}
	for _, m := range w.judge.roll.others {
		if a.stint != "" && m.isPresent() && !slices.Contains(m.Ceded, a.stint) {
			return true
		}
	}
	return a.isCeding()
}
