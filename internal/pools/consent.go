package pools

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"ringmain/internal/pools/cost"
	"ringmain/internal/pools/direct"
	"ringmain/internal/state"
	"ringmain/internal/topology/rerouting"
)

// With reload --force, an operator consents that one change parts keys, or leaves direct clients behind. The consent outlasts restarts
// and failed attempts, and reaches the coordinator, as cost.Confirmations.
// It ends when the pool has the new layout, the move is cancelled, or another change takes its place.

// consents has the consent of each pool, by name. It outlives the versions of a pool.
type consents struct {
	mu    sync.Mutex // never held while a server is asked
	pools map[string]consent
}

// consent is what this process knows about the confirmations of a pool.
type consent struct {
	// layout is what an operator has confirmed here at the time given, or "" once that has ended. number is that of its notes, which
	// went to the servers of givenOn.
	layout  string
	given   time.Time
	number  int
	givenOn course
	// goal is the layout of the latest Permit. reviewed is the course for which the consent was last reviewed.
	goal     string
	reviewed course
}

// course says where a pool is, and where it is heading. The layouts are results of state.Fingerprint.
type course struct {
	inUse, file, goal string
	addresses         []string // of the servers in use
	access            *direct.Access
}

// askable returns the addresses of c, except those that have lost their own login in a later Access. They would get the pool's password.
func (c course) askable(later *direct.Access) []string {
	return slices.DeleteFunc(slices.Clone(c.addresses), func(address string) bool {
		return c.access.At(address).OwnAuth && !later.At(address).OwnAuth
	})
}

func (c course) equal(other course) bool {
	return c.inUse == other.inUse && c.file == other.file && c.goal == other.goal
}

// ends reports whether the way from an earlier course to c ends the consent to a layout, for which isFor returns true.
func (c course) ends(earlier course, isFor func(layout string) bool) bool {
	return isFor(c.inUse) || c.file != earlier.file && isFor(earlier.file) || c.goal != earlier.goal && !isFor(c.goal)
}

// update edits the consent of a pool, and returns the result.
func (all *consents) update(pool string, edit func(*consent)) consent {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.pools == nil {
		all.pools = map[string]consent{}
	}
	c := all.pools[pool]
	edit(&c)
	all.pools[pool] = c
	return c
}

func (all *consents) get(pool string) consent { return all.update(pool, func(*consent) {}) }

// course returns the present course of the pool.
func (p *pool) course() course {
	file := state.Fingerprint(rerouting.LayoutOf(p.file()))
	c := course{inUse: file, file: file, goal: p.all.together.consents.get(p.name).goal, access: p.access.Load()}
	if p.rerouter != nil {
		c.inUse = state.Fingerprint(p.rerouter.Layout())
	}
	if p.Config().IsManaged() {
		c.addresses = p.addressesInUse()
	}
	return c
}

// knowsLayout reports whether the pool has found its layout. Until then, it shows that of its file.
func (p *pool) knowsLayout() bool {
	if p.rerouter == nil {
		return true
	}
	select {
	case <-p.rerouter.InUse():
		return true
	default:
		return false
	}
}

// readConfirmations asks the servers in use, and those that have been, which may return. It also returns their addresses.
func (p *pool) readConfirmations(ctx context.Context, now course, layouts ...string) (found cost.Confirmations, addresses []string, err error) {
	if !p.Config().IsManaged() {
		return found, nil, nil
	}
	if len(now.addresses) == 0 {
		return found, nil, errors.New("no server is in use")
	}
	own := p.all.together.consents.get(p.name)
	addresses = slices.Concat(now.addresses, own.reviewed.askable(now.access), own.givenOn.askable(now.access))
	slices.Sort(addresses)
	addresses = slices.Compact(addresses)
	found, err = cost.ReadConfirmations(ctx, now.access, addresses, p.all.world.Now(), p.name, layouts...)
	return found, addresses, err
}

// giveConsent records that an operator accepts that the change to a layout parts keys.
func (p *pool) giveConsent(ctx context.Context, to state.Layout) {
	layout, now, given := state.Fingerprint(to), p.course(), p.all.world.Now()
	found, _, err := p.readConfirmations(ctx, now, layout)
	number := found.Latest
	if !found.IsOpenFor(layout) {
		number++
	}
	if number > cost.MaxConfirmations {
		err = errors.New("the pool has had too many confirmations within two days")
	}
	p.all.together.consents.update(p.name, func(c *consent) {
		c.layout, c.given, c.number, c.givenOn, c.reviewed = layout, given, number, now, now
	})
	if err == nil {
		err = cost.WriteNotes(ctx, now.access, now.addresses, given, cost.Confirmation(p.name, number, layout))
	}
	if err != nil {
		p.log.Warn("the confirmation may only count on this proxy, until it restarts", "cause", err)
	}
}

// hasConsent reports whether giveConsent was called for the change to a layout, in any process.
func (p *pool) hasConsent(ctx context.Context, to state.Layout) bool {
	p.reviewConsent(ctx)
	layout := state.Fingerprint(to)
	found, _, _ := p.readConfirmations(ctx, p.course(), layout) // after an error, the operator may be asked again
	own := p.all.together.consents.get(p.name)
	if own.layout == layout && found.Latest < own.number { // the servers have lost or refused the notes
		return p.all.world.Now().Sub(own.given) < cost.Recent
	}
	return found.IsOpenFor(layout)
}

// headFor is called when the pool is about to change to a layout, or to stay at it.
func (p *pool) headFor(ctx context.Context, to state.Layout) {
	p.all.together.consents.update(p.name, func(c *consent) { c.goal = state.Fingerprint(to) })
	p.reviewConsent(ctx)
}

// reviewConsent ends the consent if its change is over. It only asks the servers if the course has changed.
func (p *pool) reviewConsent(ctx context.Context) {
	if p.all.clients == nil || !p.knowsLayout() || !isDurable(p.Config()) && p.all.together.consents.get(p.name).layout == "" {
		return
	}
	now := p.course()
	before := p.all.together.consents.update(p.name, func(c *consent) {
		if c.reviewed.file == "" { // the first look
			c.reviewed, c.reviewed.goal = now, ""
		}
		if now.equal(c.reviewed) {
			c.reviewed = now
		} else if now.ends(c.reviewed, func(layout string) bool { return layout == c.layout }) {
			c.layout = ""
		}
	})
	earlier := before.reviewed
	if now.equal(earlier) {
		return
	}
	found, addresses, err := p.readConfirmations(ctx, now, now.inUse, now.goal, earlier.file)
	if err != nil { // the next call tries again
		return
	}
	isOvertaken := func(c consent) bool { return !c.given.Equal(before.given) } // by a consent that is for the way from here
	if isOvertaken(p.all.together.consents.get(p.name)) {
		return
	}
	if found.Open && now.ends(earlier, found.IsOpenFor) {
		p.noteEnd(ctx, now.access, addresses, found.Latest)
	}
	p.all.together.consents.update(p.name, func(c *consent) {
		if isOvertaken(*c) {
			return
		}
		if c.reviewed = now; c.layout == "" {
			c.givenOn = course{}
		}
	})
}

// endConsent is called when an operator has cancelled a move.
func (p *pool) endConsent(ctx context.Context) {
	if !isDurable(p.Config()) {
		return
	}
	p.all.together.consents.update(p.name, func(c *consent) { c.layout = "" })
	now := p.course()
	if found, addresses, _ := p.readConfirmations(ctx, now); found.Open {
		p.noteEnd(ctx, now.access, addresses, found.Latest)
	}
}

func (p *pool) noteEnd(ctx context.Context, a *direct.Access, addresses []string, number int) {
	if err := cost.ConfirmationEnded(p.name, number).Write(ctx, a, addresses, p.all.world.Now()); err != nil {
		p.log.Debug("a server has not learnt that a confirmation has ended", "cause", err) // any other server tells it
	}
}
