// Package rotation finds the members of a fleet that have missed a rotation of passwords. They compare their passwords through the store,
// which gets nothing that a guess could be checked against. DESIGN.md has the reasons.
package rotation

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/store"
)

const (
	// Interval is how often Comparer.Step must be called.
	Interval = 500 * time.Millisecond
	// calmInterval is how often it reads the store while it expects no news.
	calmInterval = 5 * time.Second
)

// Login is an account of clients, or the own login of a Sentinel listener.
type Login struct {
	// Name is the same on all members, and fits into a sentence, as "account default" does.
	Name string
	// Previous may be "".
	Password, Previous string
	// Roams is set if Sentinel listeners send its clients to other members, which therefore cannot differ on purpose.
	Roams bool
}

// Own describes this member.
type Own struct {
	Logins []Login
	// IsRejected is set while a server refuses this member's password.
	IsRejected bool
}

// Comparer is one member's part in the comparison. Only one goroutine may use it.
type Comparer struct {
	register    store.Register
	incarnation string
	blinder     blinder

	// These are from the latest call of Step.
	own  Own
	live map[string]string

	offers  map[string]offer   // for own
	answers map[string]answers // as in entry
	// Before alertUntil, each step reads the store. Afterwards, none does before nextRead.
	alertUntil, nextRead time.Duration
	found                map[difference]grace
	since                onsets
}

// NewComparer returns the Comparer of the member with an incarnation.
func NewComparer(register store.Register, incarnation string) *Comparer {
	return &Comparer{register: register, incarnation: incarnation, blinder: newBlinder(), since: onsets{}}
}

// Step uses the store if that is due, and returns the differences between all members. live has the names of the live ones, by incarnation.
// While that lacks this member, or the store fails, the known differences stay. Step keeps own and live.
func (c *Comparer) Step(ctx context.Context, own Own, live map[string]string, now time.Duration) []api.PasswordDifference {
	if live[c.incarnation] == "" {
		return c.since.review(c.found, now)
	}
	hasNewLogins := !slices.Equal(own.Logins, c.own.Logins)
	if hasNewLogins {
		c.offers = c.offersFor(own.Logins)
	}
	if hasNewLogins || own.IsRejected != c.own.IsRejected || !maps.Equal(live, c.live) {
		c.alertUntil = now + calmInterval
	}
	c.own, c.live = own, live
	if now < c.alertUntil || now >= c.nextRead {
		if c.exchange(ctx) && len(c.found) == 0 {
			c.nextRead = now + calmInterval
		} else {
			c.nextRead = now
		}
	}
	return c.since.review(c.found, now)
}

func (c *Comparer) offersFor(logins []Login) map[string]offer {
	offers := map[string]offer{}
	for _, l := range logins {
		if len(offers) < maxLogins && len(l.Name) <= maxName {
			blinded := passwordPair{c.blinder.blind(l.Name, l.Password), c.blinder.blind(l.Name, cmp.Or(l.Previous, l.Password))}
			offers[l.Name] = offer{Blinded: blinded, Roams: l.Roams}
		}
	}
	return offers
}

// exchange reads the record, and writes it if this member has news. It returns false if it must be called again soon.
func (c *Comparer) exchange(ctx context.Context) (isComplete bool) {
	text, revision, err := c.register.Load(ctx)
	if err != nil {
		return false
	}
	r := decode(text, c.live)
	hasNews := c.enter(r)
	list, isComplete := r.comparisons(c.live)
	c.found = r.differences(list, c.live)
	if hasMissed := r.noteMissed(c.incarnation, c.live[c.incarnation], list); !hasNews && !hasMissed {
		return isComplete
	}
	r.noteShared(list)
	next, _ := json.Marshal(r) // cannot fail
	_, swapped, err := c.register.Swap(ctx, revision, string(next))
	return isComplete && swapped && err == nil
}

// enter brings this member's entry up to date. That another has gone is no news, so that a failover has the store to itself.
func (c *Comparer) enter(r *record) (hasNews bool) {
	stored, isEntered := r.Members[c.incarnation]
	if !isEntered && len(r.Members) >= maxMembers {
		return false
	}
	r.Clock++
	e := entry{Joined: cmp.Or(stored.Joined, r.Clock), Changed: stored.Changed, Offers: c.offers, Answers: map[string]answers{}, IsRejected: c.own.IsRejected}
	if !isEntered || !maps.Equal(stored.Offers, c.offers) {
		e.Changed, hasNews = r.Clock, true
	} else {
		e.Missed = stored.Missed
	}
	for id, other := range r.Members {
		if id != c.incarnation {
			asked := other.offersID()
			e.Answers[asked] = c.answer(asked, other.Offers)
			hasNews = hasNews || stored.Answers[asked] == nil
		}
	}
	r.Members[c.incarnation], c.answers = e, e.Answers
	return hasNews || stored.IsRejected != e.IsRejected
}

// answer returns the answers to the offers with an offersID. The result is never nil.
func (c *Comparer) answer(id string, offers map[string]offer) answers {
	if known := c.answers[id]; known != nil {
		return known
	}
	made := answers{}
	for login, o := range offers {
		made[login] = passwordPair{c.blinder.answer(o.Blinded[0]), c.blinder.answer(o.Blinded[1])}
	}
	return made
}
