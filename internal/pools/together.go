package pools

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/move"
	"ringmain/internal/pace"
	"ringmain/internal/pools/cost"
	"ringmain/internal/pools/direct"
	"ringmain/internal/state"
	"ringmain/proxy/scripts"
)

// A durable pool parts keys that are used together only after a confirmation. The proxy that moves the keys need not be the one
// that has seen the use or the confirmation, so both are also left on the servers, as a cost.Note.

// Clients tells what the clients of this process have done. Any goroutine may call its methods.
type Clients interface {
	// Scripts returns the digests of the scripts that the process can load on a server.
	Scripts() []string
	// TakePairs returns the mixed keys that were used together since the previous call.
	TakePairs() map[scripts.Pair]scripts.MixedSource
	// TakeFamilies returns the families of such keys, and of anchored ones.
	TakeFamilies() map[scripts.Family]scripts.MixedSource
	// TakeSites returns the nodes on which scripts may have used strays since the previous call.
	TakeSites() map[scripts.Site]bool
	// TakeMisplaced returns the scripts that have used keys on the wrong node since the previous call.
	TakeMisplaced() map[scripts.Misplaced]bool
	// TakeNeeds returns the requests that have needed all their keys on one node since the previous call.
	TakeNeeds() map[scripts.Need]bool
}

const (
	// pairsInterval is how often the pairs are taken. noteInterval is how often a note is written again, because a server may have
	// lost it.
	pairsInterval = time.Second
	noteInterval  = time.Minute
)

// together is what a process knows about keys that are used together. It outlives the versions of a pool.
type together struct {
	memory    cost.Memory
	sites     siteMemory
	misplaced misplacedMemory
	consents  consents
	anchors   anchorSamples

	mu    sync.Mutex // guards the next fields, and is never held while a server is asked
	notes map[string]noted
	// judged has the latest configurations for which this process has written cost.Refused or cost.Accepted.
	judged []string
}

// maxJudged limits together.judged.
const maxJudged = 16

func (t *together) placements() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.judged)
}

func (t *together) addPlacement(placement string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !slices.Contains(t.judged, placement) {
		t.judged = append(t.judged[max(0, len(t.judged)+1-maxJudged):], placement)
	}
}

// noted is the state of a pool's notes.
type noted struct {
	// written names the day, the servers and the latest notes about uses, or is "". Until due, they are not written again.
	written string
	due     time.Time
	// inherited is when the servers had such notes before this process wrote any, or zero.
	inherited time.Time
}

func (t *together) get(pool string) noted {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.notes[pool]
}

func (t *together) update(pool string, edit func(*noted)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.notes == nil {
		t.notes = map[string]noted{}
	}
	n := t.notes[pool]
	edit(&n)
	t.notes[pool] = n
}

// watchPairs keeps the memory and the notes up to date until ctx ends.
func (all *Pools) watchPairs(ctx context.Context) error {
	for tick := pace.Every(all.world, pairsInterval); tick.Wait(ctx, nil); {
		all.leaveNotes(ctx)
	}
	last, cancel := all.world.WithTimeout(context.WithoutCancel(ctx), pairsInterval)
	defer cancel()
	all.leaveNotes(last)
	return nil
}

// takePairs adds the latest uses to the memory.
func (all *Pools) takePairs() {
	if all.clients != nil {
		all.together.memory.Add(all.clients.TakePairs(), all.world.Now())
		all.together.memory.AddFamilies(all.clients.TakeFamilies(), all.world.Now())
		all.together.memory.AddNeeds(all.clients.TakeNeeds(), all.world.Now())
		all.together.sites.add(all.clients.TakeSites(), all.world.Now())
		all.addMisplaced(all.clients.TakeMisplaced())
	}
}

// leaveNotes tells the servers of each durable pool if its clients use keys together, and where scripts may use strays.
func (all *Pools) leaveNotes(ctx context.Context) {
	all.takePairs()
	for name, p := range all.current.Load().pools {
		p.reviewConsent(ctx)
		if !p.Config().IsManaged() || !isDurable(p.Config()) {
			continue
		}
		p.leaveSiteNotes(ctx)
		if used := all.together.memory.Latest(name); !used.IsZero() {
			p.leaveNote(ctx, used)
		}
	}
}

// leaveNote writes the notes about the uses until this time, unless the servers have got them lately.
func (p *pool) leaveNote(ctx context.Context, used time.Time) {
	t, now, addresses := &p.all.together, p.all.world.Now(), p.addressesInUse()
	notes := cost.FamilyNotes(p.name, t.memory.Families(p.name))
	if t.memory.HasUses(p.name) {
		notes = append(notes, cost.UsedTogether(p.name))
	}
	before, written := t.get(p.name), fmt.Sprint(cost.Day(used), addresses, notes)
	if len(addresses) == 0 || written == before.written && now.Before(before.due) {
		return
	}
	if before.written == "" {
		found, err := p.readNotes(ctx, []cost.Note{cost.UsedTogether(p.name), cost.HasFamilies(p.name, true)})
		if err != nil {
			return
		}
		t.update(p.name, func(n *noted) {
			if len(found) > 0 && n.written == "" { // otherwise, another goroutine has just written it
				n.inherited = now
			}
			n.written = "nothing yet"
		})
	}
	err := cost.WriteNotes(ctx, p.access.Load(), addresses, used, notes)
	if ctx.Err() != nil {
		return
	}
	due := now.Add(noteInterval)
	switch {
	case direct.IsUnsupported(err):
		due = now.Add(cost.Recent)
		p.log.Warn("after a restart, and on other proxies, it is not known that clients use keys together", "cause", err)
	case err != nil: // until the servers have the notes, another proxy would part the keys unasked
		due = now
	}
	t.update(p.name, func(n *noted) {
		n.written = written
		n.due = due
	})
}

// addressesInUse returns the addresses of the primaries that are up.
func (p *pool) addressesInUse() (list []string) {
	for _, m := range p.members() {
		if m.Address != "" && !m.replica && m.label() == "up" {
			list = append(list, m.Address)
		}
	}
	return list
}

// readNotes returns those of some notes that the servers in use have recently got.
func (p *pool) readNotes(ctx context.Context, notes []cost.Note) (map[cost.Note]bool, error) {
	return cost.ReadNotes(ctx, p.access.Load(), p.addressesInUse(), p.all.world.Now(), cost.RecentDays, notes)
}

// familyNotes returns the notes about families that the servers have recently got from any process, as far as they tell.
func (p *pool) familyNotes(ctx context.Context) []cost.Note {
	found, _ := p.readNotes(ctx, []cost.Note{cost.HasFamilies(p.name, false), cost.HasFamilies(p.name, true)})
	if len(found) > 0 {
		found, _ = p.readNotes(ctx, cost.PossibleFamilyNotes(p.name))
	}
	return slices.Sorted(maps.Keys(found))
}

// addUses fills the fields Together, Needs and Families of a change that has its sides. After an error, the uses of other processes are missing.
func (p *pool) addUses(ctx context.Context, change *cost.Change) (err error) {
	change.Together, err = p.usedTogether(ctx)
	change.Needs, change.SearchesPrefixes = p.all.together.memory.Needs(p.name), p.all.cfg().Accepts(config.UndeclaredKeys)
	if change.Before.Spread == nil && change.After.Spread == nil {
		return err
	}
	change.Families = p.all.together.memory.Families(p.name)
	by := p.otherClients()
	if by == "" || err != nil {
		return err
	}
	noted, err := cost.FamiliesIn(p.name, change.After.Spread, func(notes []cost.Note) (map[cost.Note]bool, error) { return p.readNotes(ctx, notes) })
	for _, u := range noted {
		u.By = by
		change.Families = append(change.Families, u)
	}
	return err
}

// otherClients names the clients of other processes of which the notes can tell, or returns "" if there are none.
func (p *pool) otherClients() string {
	switch own := p.all.together.get(p.name); {
	case p.all.clients == nil || !p.Config().IsManaged() || !isDurable(p.Config()):
	case p.all.cfg().Topology.Shared():
		return "clients of the fleet, see ringmain plan on each proxy"
	case own.written == "", p.all.world.Now().Sub(own.inherited) < cost.Recent:
		return "clients of the previous process, see its log"
	}
	return ""
}

// usedTogether returns the recent uses in the pool. After an error, those of other processes are missing.
func (p *pool) usedTogether(ctx context.Context) (uses []cost.Use, err error) {
	all := p.all
	all.takePairs()
	uses = all.together.memory.Uses(p.name)
	if all.clients == nil || !p.Config().IsManaged() || !isDurable(p.Config()) || slices.ContainsFunc(uses, hasUnknownKeys) {
		return uses, nil
	}
	found, err := p.readNotes(ctx, []cost.Note{cost.UsedTogether(p.name)})
	hasInherited := !all.cfg().Topology.Shared() && all.together.get(p.name).written != "" // the servers may have lost the note since
	if by := p.otherClients(); by != "" && (len(found) > 0 || hasInherited) {
		uses = append(uses, cost.Use{By: by})
	}
	return uses, err
}

func hasUnknownKeys(u cost.Use) bool { return !u.HasKeys() }

// Permit implements rerouting.Pool.
func (h host) Permit(ctx context.Context, to state.Layout) error {
	h.headFor(ctx, to)
	if !isDurable(h.Config()) || h.rerouter.Layout().Reaches(to) {
		return nil
	}
	change := cost.Change{Pool: h.name, Confirm: forceReload, Before: h.present(), After: managedSide(to.WithAnchorOf(h.rerouter.Layout())), Copies: true}
	if err := h.addUses(ctx, &change); err != nil {
		return fmt.Errorf("its servers do not tell whether keys are used together: %w", err)
	}
	if len(change.Together)+len(change.Families) == 0 {
		return nil
	}
	if h.all.cfg().Topology.Shared() {
		change.Via = h.stepsTo(h.Config(), to)
	}
	for _, c := range cost.Of(change) {
		if c.Kind == api.CostParted && c.Confirm != "" && !h.hasConsent(ctx, to) {
			return state.Forcible(move.Impossible("%s", cause(c)))
		}
	}
	return nil
}
