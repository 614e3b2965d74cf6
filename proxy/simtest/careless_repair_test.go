package simtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/topology"
	"ringmain/internal/topology/rerouting"
)

var (
	errStuck      = errors.New("the messages do not lead to a pool that serves")
	errUnreadable = errors.New("a key has not survived the repair")
	errHomeIsOut  = errors.New("a server is out")
)

// isQuiet reports whether the proxies have done what they can do without an operator, as far as they show it.
func (r *carelessRun) isQuiet() bool {
	if r.orders > 0 || slices.ContainsFunc(r.disks, func(d *disk) bool { return d.down }) {
		return false
	}
	for _, p := range r.deployed() {
		if !p.serves || p.reloading || p.rerouter.Move().Active() {
			return false
		}
		for _, status := range p.statuses {
			if status.InUse && status.Unsearched {
				return false
			}
		}
	}
	return true
}

// isRepaired reports whether the pool serves with the nodes in the file, and has no strays.
func (r *carelessRun) isRepaired() bool {
	if !r.isQuiet() || !r.healthy() || r.messages() != "" {
		return false
	}
	for _, d := range r.disks {
		hasUnnoticedRestart := d.record.RunID != d.RunID()
		if r.nodes.has(d.Address()) && (d.record.Leftovers || hasUnnoticedRestart) {
			return false
		}
	}
	for _, p := range r.deployed() {
		l := p.rerouter.Layout()
		if p.hasStrays() || len(l.InOrder()) != len(r.nodes) || slices.ContainsFunc(l.WithKeys(), r.isNotInFile) {
			return false
		}
	}
	return !r.shared || slices.ContainsFunc(r.processes, func(p *process) bool { return p.rerouter.View().Decides })
}

func (r *carelessRun) isNotInFile(n state.Listed) bool { return !slices.Contains(r.nodes, n) }

// messages returns all that the proxies tell the operator.
func (r *carelessRun) messages() string {
	var lines []string
	for _, p := range r.deployed() {
		lines = append(lines, p.refusal)
		if p.rerouter == nil {
			continue
		}
		lines = append(lines, p.rerouter.Trouble().Text, p.rerouter.Outlook(p.Config()).Text)
		for _, slot := range slices.Sorted(maps.Keys(p.statuses)) {
			switch status := p.statuses[slot]; {
			case !status.InUse:
				lines = append(lines, p.layout.Slots[slot].Address+" "+status.Reason)
			case status.Strays > 0:
				lines = append(lines, p.layout.Slots[slot].Address+" shows strays")
			}
		}
	}
	return plain(strings.Join(slices.DeleteFunc(lines, func(line string) bool { return line == "" }), "\n"))
}

// repair plays a sensible operator, who gives up no key. Then it checks that each key that had a copy is readable, and stored once.
func (r *carelessRun) repair() error {
	r.repairing = true
	r.closing = true
	r.traps = nil
	r.soon(2*time.Second, func() bool { return !slices.ContainsFunc(r.disks, func(d *disk) bool { return d.down }) })
	r.pause(20 * time.Millisecond)
	r.startAll()
	r.soon(15*time.Second, func() bool { return r.orders == 0 })
	kept := r.keptKeys()
	if err := r.followMessages(); err != nil {
		return err
	}
	for _, d := range r.spare(r.nodes) {
		if len(d.copies) == 0 {
			continue
		}
		r.counts["repairs with rehome --from"]++
		if err := r.tendAndWait(topology.StrayOrder{From: []string{d.Address()}}); err != nil {
			return fmt.Errorf("%w: rehome --from %s: %w", errStuck, d.Address(), err)
		}
	}
	missing := map[string]bool{}
	for _, p := range r.deployed() {
		present, err := r.eachKey(p, carelessKeys, carelessKey, "$-1\r\n", "GET", "")
		if err != nil {
			return fmt.Errorf("%w: %w", errStuck, err)
		}
		for key, w := range kept {
			if !slices.Contains(present, key) && !r.isDeleted(key, w) && !r.sweptAgain[w] {
				missing[key] = true
			}
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("%w: %v", errUnreadable, slices.Sorted(maps.Keys(missing)))
	}
	return cmp.Or(r.checkLedger(), r.checkAtHome())
}

// keptKeys returns the latest value of each key that a server has, apart from old values that pass for leftovers.
func (r *carelessRun) keptKeys() map[string]*keyWrite {
	kept := map[string]*keyWrite{}
	for _, d := range r.own() {
		for key, c := range d.copies {
			if revivedLeftover.when(r.passesForALeftover(d, key, c.write)) {
				continue
			}
			if kept[key] == nil || c.write.number > kept[key].number {
				kept[key] = c.write
			}
		}
	}
	return kept
}

// checkAtHome returns an error if a server in the file has a key that belongs to another one.
func (r *carelessRun) checkAtHome() error {
	l := r.processes[0].rerouter.Layout()
	owner, err := l.Owner()
	if err != nil {
		return err
	}
	for _, n := range r.nodes {
		for _, key := range slices.Sorted(maps.Keys(r.diskAt(n.Address).copies)) {
			if l.Servers[owner([]byte(key))].Address != n.Address {
				return fmt.Errorf("%s is on node %s, which is not its home, and no stray is shown", key, n.Name)
			}
		}
	}
	return nil
}

// followMessages does what the proxies ask for, until the pool is repaired.
func (r *carelessRun) followMessages() error {
	if !slices.Equal(r.nodes, r.meant) {
		r.edit(r.meant)
		r.restartAll()
	}
	for _, p := range r.deployed() {
		if p.loaded != nil && slices.Equal(rerouting.ListOf(p.loaded.Pools["main"]), r.nodes) {
			p.refusal = "" // it is about an earlier file
		}
	}
	const rounds = 25
	unchanged := 0
	before := ""
	for range rounds {
		r.pause(400 * time.Millisecond) // so that each server is inspected
		r.soon(r.slowness()*4*time.Second, func() bool { return r.isQuiet() || r.asksForSomething() })
		if r.isRepaired() || r.isOver() {
			return nil
		}
		text := r.messages() + "\n" + r.answer
		r.answer = ""
		r.w.Logf("operator", "reads: %s", text)
		unchanged++
		if text != before {
			unchanged = 0
		}
		before = text
		r.follow(text, unchanged)
		r.soon(15*time.Second, func() bool { return r.orders == 0 })
	}
	return fmt.Errorf("%w, with the file %v:\n%s%s", errStuck, r.nodes, r.messages(), r.describe())
}

func (r *carelessRun) asksForSomething() bool {
	starts := slices.ContainsFunc(r.deployed(), func(p *process) bool { return !p.serves })
	return !starts && strings.Contains(r.messages(), "ringmain adopt")
}

// follow takes one step. unchanged is how often the messages have been the same before.
func (r *carelessRun) follow(text string, unchanged int) {
	says := func(phrases ...string) bool {
		return slices.ContainsFunc(phrases, func(phrase string) bool { return strings.Contains(text, phrase) })
	}
	switch {
	case says("If that pool is gone") && r.dropRecords(text):
		r.counts["waits for a server of an abandoned pool"]++
	case says("Correct the address", "List the present", "List all servers") && r.listRecord():
		r.counts["waits for another file"]++
	case says("Correct the address", "List all servers") && r.keepOneRecord():
		r.counts["waits for a server with another record"]++
	case says("give this node its name there") && r.takeRecordedNames():
	case says("restart Ringmain", "could not be begun") && unchanged == 2:
		r.restartAll()
	case says("ringmain adopt") && unchanged%2 == 0:
		r.counts["waits for adopt"]++
		r.adopt(false)
	case says("holds data that is not known", "belongs to another pool") && !r.healthy() && r.postponeNewServers():
	case says("shows strays") && unchanged%3 < 2:
		r.counts["waits with strays"]++
		if isThrough(r.tendAndWait(topology.StrayOrder{})) && r.hasOnlyConflicts() {
			_ = r.tendAndWait(topology.StrayOrder{Delete: true}) // an error shows in the next round
		}
	case says("holds data", "already has data", "has keys of this pool", "belongs to another pool") && r.emptyNewServers():
	case r.shared:
		r.changeListToFile()
		r.pause(time.Second)
	default:
		r.reloadAll(says("give them up"))
	}
}

// hasOnlyConflicts reports whether a preview finds strays whose places are taken, and no others but those whose home stays out.
func (r *carelessRun) hasOnlyConflicts() bool {
	return isThrough(r.tendAndWait(topology.StrayOrder{Preview: true})) &&
		r.tended.Conflicts > 0 && r.tended.Conflicts+r.tended.Waiting == r.tended.Keys && (r.tended.Waiting == 0 || r.homesStayOut())
}

// homesStayOut reports whether a server is out, and none is about to return.
func (r *carelessRun) homesStayOut() bool {
	anyOut := false
	for _, p := range r.deployed() {
		for slot, status := range p.statuses {
			if status.InUse {
				continue
			}
			if d := r.diskAt(p.layout.Slots[slot].Address); d != nil && !d.down && !status.Condition.AwaitsAdoption() {
				return false
			}
			anyOut = true
		}
	}
	return anyOut
}

// isThrough reports whether tendAndWait has dealt with all strays whose homes are in use.
func isThrough(err error) bool { return err == nil || errors.Is(err, errHomeIsOut) }

// tendAndWait gives an order about strays, and returns nil if no stray has to wait for its home.
func (r *carelessRun) tendAndWait(o topology.StrayOrder) error {
	c := &r.accepted
	if o.Delete {
		c = &r.cleaned
	}
	err := r.orderAndWait(c, "the work on strays", func(ctx context.Context, p *process) error {
		found, err := p.rerouter.TendStrays(ctx, o)
		if err == nil {
			r.tended = found.Total()
		}
		return err
	})
	if err == nil && r.tended.Waiting > 0 {
		return errHomeIsOut
	}
	return err
}

// orderAndWait is like order, but lets time pass until send has returned, and returns its error.
func (r *carelessRun) orderAndWait(c *consent, what string, send func(context.Context, *process) error) error {
	result := errors.New("there is no answer")
	done := false
	r.order(c, what, func(ctx context.Context, p *process) error {
		result = send(ctx, p)
		done = true
		return result
	})
	r.soon(15*time.Second, func() bool { return done })
	r.pause(20 * time.Millisecond)
	return result
}

// newestRecord returns the marker with the highest epoch on the pool's servers, or the zero value.
func (r *carelessRun) newestRecord() (newest poolRecord) {
	for _, d := range r.own() {
		if m := d.record; m.isAt(d.Address()) && !m.isNote() && m.Epoch > newest.Epoch {
			newest = m
		}
	}
	return newest
}

// listRecord restarts the proxies with the operator's own servers in the newest record, and reports whether these are other ones.
func (r *carelessRun) listRecord() bool {
	m := r.newestRecord()
	if m.Layout == nil {
		return false
	}
	nodes := slices.DeleteFunc(m.Layout.WithKeys(), func(n state.Listed) bool {
		d := r.diskAt(n.Address)
		return d == nil || d.neighbours
	})
	if slices.Equal(nodes, r.nodes) {
		return false
	}
	r.edit(nodes)
	r.restartAll()
	return true
}

// takeRecordedNames gives the nodes the names in their markers, and restarts the proxies. It reports whether a name has changed.
func (r *carelessRun) takeRecordedNames() bool {
	nodes := slices.Clone(r.nodes)
	for k, n := range nodes {
		if m := r.diskAt(n.Address).record; m.Layout != nil && state.Find(nodes, m.Layout.Servers[m.Self].Name) < 0 {
			nodes[k].Name = m.Layout.Servers[m.Self].Name
		}
	}
	if slices.Equal(nodes, r.nodes) {
		return false
	}
	r.edit(nodes)
	r.restartAll()
	return true
}

// keepOneRecord deletes the markers of the operator's other pools on the servers in the file, and restarts the proxies. It reports
// whether there was one.
func (r *carelessRun) keepOneRecord() (found bool) {
	id := r.newestRecord().id
	for _, d := range r.own() {
		if r.nodes.has(d.Address()) && d.record.text != "" && d.record.id != id {
			d.dropRecord()
			found = true
		}
	}
	if found {
		r.restartAll()
	}
	return found
}

func (d *disk) dropRecord() {
	d.Remove(0, state.MarkerKey)
	d.Remove(0, state.NoticeKey)
	d.record = poolRecord{}
}

// dropRecords deletes the markers on the operator's own servers that are said to belong to another pool, and adopts them. It reports
// whether there was one.
func (r *carelessRun) dropRecords(text string) (found bool) {
	for _, d := range r.own() {
		if strings.Contains(text, d.Address()+" belongs to another pool") {
			d.dropRecord()
			found = true
		}
	}
	return found && r.adopt(false)
}

// postponeNewServers takes the servers with data that have yet to join out of the file, and reports whether there was one. Their keys
// cannot go home while a server is out.
func (r *carelessRun) postponeNewServers() bool {
	inUse := nodeList(r.processes[0].rerouter.Layout().Servers)
	nodes := slices.DeleteFunc(slices.Clone(r.nodes), func(n state.Listed) bool {
		d := r.diskAt(n.Address)
		return !inUse.has(n.Address) && (len(d.copies) > 0 || d.record.isAt(n.Address) && !d.record.isNote())
	})
	if len(nodes) == len(r.nodes) || len(nodes) == 0 {
		return false
	}
	r.edit(nodes)
	return r.reloadAll(false)
}

// emptyNewServers copies the keys of a server that cannot join into the pool, and then empties it. It reports whether there was one.
func (r *carelessRun) emptyNewServers() bool {
	inUse := nodeList(r.processes[0].rerouter.Layout().Servers)
	for _, n := range r.nodes {
		d := r.diskAt(n.Address)
		if inUse.has(n.Address) || len(d.copies) == 0 && d.record.text == "" || !r.healthy() {
			continue
		}
		if r.tendAndWait(topology.StrayOrder{From: []string{n.Address}}) == nil {
			r.counts["waits for a new server with data"]++
			r.load(d, &dump{}, 0)
			return true
		}
	}
	return false
}

// changeListToFile takes the next step from the list of a fleet to the file.
func (r *carelessRun) changeListToFile() {
	p := r.processes[0]
	if !p.serves || !r.isQuiet() {
		return
	}
	list := nodeList(p.rerouter.Layout().WithKeys())
	for _, n := range r.nodes {
		switch {
		case list.has(n.Address):
		case state.Find(list, n.Name) >= 0:
			r.changeList(state.ListChange{Action: state.MoveServer, Name: n.Name, Address: n.Address})
			return
		default:
			r.changeList(state.ListChange{Action: state.AddServer, Name: n.Name, Address: n.Address, Weight: 1})
			return
		}
	}
	for _, n := range list {
		if !r.nodes.has(n.Address) {
			r.changeList(state.ListChange{Action: state.RemoveServer, Name: n.Name})
			return
		}
	}
	if r.healthy() { // only the names differ, and the fleet's are as good as any
		r.edit(list)
		r.reloadAll(false)
	}
}
