package simtest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/topology"
)

// deed is something that the careless operator does, or that happens to a process. It does not wait.
type deed struct {
	name string
	// do reports whether it was possible.
	do func(r *carelessRun) bool
}

var (
	resize        = deed{"the servers change", (*carelessRun).resize}
	replaceAll    = deed{"all servers are replaced", (*carelessRun).replaceAll}
	rollBack      = deed{"a file is rolled back", (*carelessRun).rollBack}
	swapAddresses = deed{"addresses are swapped in the file", (*carelessRun).swapAddresses}
	swapServers   = deed{"servers swap their addresses", (*carelessRun).swapServers}
	mistype       = deed{"an address is mistyped", (*carelessRun).mistype}
	correct       = deed{"the file is corrected", (*carelessRun).correct}
	restoreOne    = deed{"a server is restored", (*carelessRun).restoreOne}
	restoreAll    = deed{"all servers are restored", (*carelessRun).restoreAll}
	restoreAstray = deed{"dumps are restored onto other servers", (*carelessRun).restoreAstray}
	wipe          = deed{"a server comes back empty", (*carelessRun).wipe}
	wipeAtOnce    = deed{"a server is back at once, and empty", (*carelessRun).wipeAtOnce}
	crashServer   = deed{"a server crashes", (*carelessRun).crashServer}
	killProxy     = deed{"a proxy is killed", (*carelessRun).killProxy}
	otherTopology = deed{"a sole proxy and a fleet take turns", (*carelessRun).otherTopology}
	giveAway      = deed{"the neighbour takes a retired server", (*carelessRun).giveAway}
	adoptBlindly  = deed{"adopt", func(r *carelessRun) bool { return r.adopt(false) }}
	adoptAsEmpty  = deed{"adopt --empty", func(r *carelessRun) bool { return r.adopt(true) }}
	forceReload   = deed{"reload --force", func(r *carelessRun) bool { return r.reloadAll(true) }}
	rehomeBlindly = deed{"rehome", func(r *carelessRun) bool { return r.tend(topology.StrayOrder{}) }}
	cleanBlindly  = deed{"clean --leftovers", func(r *carelessRun) bool { return r.tend(topology.StrayOrder{Delete: true}) }}
	undoTheEdit   = deed{"the latest edit is undone", (*carelessRun).undo}
)

// The runs choose from these lists. Some only have mistakes around moves, or in files, because several must meet to do harm.
var (
	allDeeds = []deed{
		resize, resize, resize, resize, resize, resize, replaceAll, rollBack, rollBack, swapAddresses, swapServers,
		mistype, mistype, correct, restoreOne, restoreOne, restoreAll, restoreAstray, wipe, crashServer, killProxy, giveAway,
		adoptBlindly, adoptBlindly, adoptBlindly, adoptAsEmpty, forceReload, rehomeBlindly, rehomeBlindly, cleanBlindly,
	}
	moveDeeds = []deed{
		resize, resize, resize, undoTheEdit, undoTheEdit, undoTheEdit, restoreOne, adoptBlindly, rehomeBlindly, cleanBlindly,
	}
	fileDeeds = []deed{
		resize, resize, resize, replaceAll, giveAway, giveAway, mistype, mistype, rollBack, rollBack, correct, restoreAll,
		killProxy, adoptBlindly, adoptAsEmpty, forceReload,
	}
	// suddenDeeds happen in the middle of a move, at one of carelessSteps.
	suddenDeeds = []deed{
		restoreOne, restoreOne, restoreOne, restoreAll, wipe, wipeAtOnce, swapServers, crashServer, killProxy, undoTheEdit, forceReload,
		adoptBlindly,
	}
	carelessSteps = []string{"RECORD", "RESTORE", "SWITCH", "SETTLE", "SETTLE", "SCAN", "SWEEP", "SWEEP", "UNLINK"}
)

func (r *carelessRun) commit(d deed) {
	r.w.Logf("operator", "next: %s", d.name)
	if !r.isOver() && d.do(r) {
		r.counts[d.name]++
	}
}

// trap is a deed that waits for a step of a move.
type trap struct {
	step  string
	skips int // how often the step may happen first
	deed  deed
}

// stepOf returns the name of the step of a move that a command belongs to, or "".
func stepOf(d *disk, args []string, byCopier bool) string {
	switch {
	case args[0] == "SCAN" && !byCopier && d.record.Leftovers:
		return "SWEEP"
	case args[0] == "RESTORE" && args[3] != "invalid", !byCopier && (args[0] == "SCAN" || args[0] == "UNLINK"):
		return args[0]
	case args[0] != "SET" || args[1] != state.MarkerKey:
		return ""
	case strings.Contains(args[2], " retired") && strings.Contains(args[2], " keeps"):
		return "NOTE"
	case strings.Contains(args[2], `"phase":"copying"`):
		return "RECORD"
	case strings.Contains(args[2], `"phase":"switching"`):
		return "SWITCH"
	case strings.Contains(args[2], `"leftovers":true`):
		return "SETTLE"
	}
	return ""
}

// spring commits the deeds that have waited for a step. Backups run at such moments, too.
func (r *carelessRun) spring(step string) {
	if step == "" || r.repairing {
		return
	}
	if step != "SCAN" && r.w.Rand().IntN(8) == 0 {
		r.chaos.After(0, func() { r.backUp() })
	}
	r.traps = slices.DeleteFunc(r.traps, func(t *trap) bool {
		if t.step != step {
			return false
		}
		t.skips--
		if t.skips >= 0 {
			return false
		}
		r.counts["deeds in the middle of a move"]++
		r.chaos.After(r.between(0, 500*time.Microsecond), func() { r.commit(t.deed) })
		return true
	})
}

// downtime returns how long a server is down. It may be back before anybody has noticed.
func (r *carelessRun) downtime() time.Duration {
	return r.between(0, pick(r, []time.Duration{0, 5 * time.Millisecond, 300 * time.Millisecond, 1500 * time.Millisecond}))
}

// anyListed returns one of the pool's own servers, most likely one that is in the file.
func (r *carelessRun) anyListed() *disk {
	if d := r.diskAt(pick(r, r.nodes).Address); d != nil && !d.neighbours && r.w.Rand().IntN(4) > 0 {
		return d
	}
	return pick(r, r.own())
}

// spare returns the pool's own servers that are not in a list.
func (r *carelessRun) spare(nodes nodeList) []*disk {
	return slices.DeleteFunc(r.own(), func(d *disk) bool { return nodes.has(d.Address()) })
}

// edit changes the file, without telling the proxies.
func (r *carelessRun) edit(nodes nodeList) {
	r.w.Logf("operator", "the file has %v", nodes)
	r.files = append(r.files, r.nodes)
	r.nodes = nodes
}

// deploy changes the file, and reloads or restarts the proxies.
func (r *carelessRun) deploy(nodes nodeList) bool {
	r.edit(nodes)
	if way := r.w.Rand().IntN(6); way < 2 || !r.reloadAll(way == 2) {
		r.restartAll()
	}
	return true
}

func (r *carelessRun) restartAll() {
	r.stopAll()
	r.startAll()
}

// reloadAll runs ringmain reload on each proxy. It returns false if one of them cannot begin that now.
func (r *carelessRun) reloadAll(force bool) bool {
	if slices.ContainsFunc(r.deployed(), func(p *process) bool { return !p.serves || p.reloading }) {
		return false
	}
	file := r.presentFile()
	r.noteStart()
	for _, p := range r.deployed() {
		p.reloading = true
		p.pace.Go(func() {
			err := p.apply(p.read(file), force, func() {})
			p.reloading = false
			p.refusal = ""
			if err == nil {
				p.file = file
				p.loaded = file
				err = r.settle(p, force)
			} else {
				p.refusal = err.Error()
				r.counts["refused reloads"]++
			}
			r.w.Logf("operator", "the result of the reload (force: %v) is %v", force, err)
		})
	}
	return true
}

// settle waits for the keys after a reload. With force, it gives up those of leaving servers that are out.
func (r *carelessRun) settle(p *process, force bool) error {
	if force {
		r.forced.pending++
		defer r.endConsent(&r.forced, 0)
	}
	return p.pools.Settle(context.Background(), force)
}

func (r *carelessRun) endConsent(c *consent, lasts time.Duration) {
	c.pending--
	c.until = max(c.until, r.w.Now()+lasts)
}

// order sends a command to a proxy, and reports whether one runs. c covers it, unless it is refused for want of anything to do.
func (r *carelessRun) order(c *consent, what string, send func(context.Context, *process) error) bool {
	p := pick(r, r.deployed())
	if !p.serves {
		return false
	}
	p.pace.Go(func() {
		c.pending++
		r.orders++
		// Without an answer, the work may go on.
		lasts := 10 * time.Second
		defer func() {
			r.orders--
			r.endConsent(c, lasts)
		}()
		ctx, cancel := p.pace.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		err := send(ctx, p)
		r.w.Logf("operator", "the result of %s is %v", what, err)
		switch {
		case err != nil && strings.Contains(plain(err.Error()), "nothing to adopt"):
			lasts = -time.Hour
		case ctx.Err() == nil:
			lasts = 0
		}
	})
	return true
}

func (r *carelessRun) adopt(empty bool) bool {
	c := &r.accepted
	if empty {
		c = &r.emptied
	}
	return r.order(c, "adopt", func(ctx context.Context, p *process) error { return p.rerouter.Adopt(ctx, empty) })
}

func (r *carelessRun) tend(o topology.StrayOrder) bool {
	c := &r.accepted
	if o.Delete {
		c = &r.cleaned
	}
	return r.order(c, "the work on strays", func(ctx context.Context, p *process) error {
		_, err := p.rerouter.TendStrays(ctx, o)
		return err
	})
}

// changeList runs ringmain servers in a fleet, which gives up the keys of a leaving server that is out.
func (r *carelessRun) changeList(step state.ListChange) bool {
	c := &consent{}
	if step.Action != state.AddServer {
		c = &r.forced
	}
	return r.order(c, "servers "+step.String(), func(ctx context.Context, p *process) error {
		err := p.rerouter.ChangeList(ctx, step)
		r.answer = plain(fmt.Sprint(err))
		return err
	})
}

// resize adds or removes a server, or gives a node another one.
func (r *carelessRun) resize() bool {
	rng := r.w.Rand()
	nodes := slices.Clone(r.meant)
	spare := r.spare(nodes)
	k := rng.IntN(len(nodes))
	step := state.ListChange{Action: state.RemoveServer, Name: nodes[k].Name}
	switch kind := rng.IntN(5); {
	case len(spare) == 0 || kind < 2 && len(nodes) > 1:
		nodes = slices.Delete(nodes, k, k+1)
	case kind == 2:
		nodes[k].Address = pick(r, spare).Address()
		step.Action = state.MoveServer
		step.Address = nodes[k].Address
	default:
		n := r.nodeAt(pick(r, spare))
		for state.Find(nodes, n.Name) >= 0 {
			n.Name += "2"
		}
		nodes = append(nodes, n)
		step = state.ListChange{Action: state.AddServer, Name: n.Name, Address: n.Address, Weight: 1}
	}
	r.meant = nodes
	if r.shared && rng.IntN(3) > 0 {
		r.edit(nodes)
		return r.changeList(step)
	}
	return r.deploy(nodes)
}

func (r *carelessRun) replaceAll() bool {
	var nodes nodeList
	for _, d := range r.spare(r.meant) {
		if len(nodes) < len(r.meant) {
			nodes = append(nodes, r.nodeAt(d))
		}
	}
	if nodes == nil {
		return false
	}
	r.meant = nodes
	return r.deploy(nodes)
}

func (r *carelessRun) rollBack() bool { return len(r.files) > 0 && r.deploy(pick(r, r.files)) }
func (r *carelessRun) correct() bool  { return !slices.Equal(r.nodes, r.meant) && r.deploy(r.meant) }

func (r *carelessRun) undo() bool { return len(r.files) > 0 && r.deploy(r.files[len(r.files)-1]) }

func (r *carelessRun) swapAddresses() bool {
	if len(r.nodes) < 2 {
		return false
	}
	order := r.w.Rand().Perm(len(r.nodes))
	nodes := slices.Clone(r.nodes)
	nodes[order[0]].Address = r.nodes[order[1]].Address
	nodes[order[1]].Address = r.nodes[order[0]].Address
	return r.deploy(nodes)
}

// mistype gives a node the address of one of the neighbour's servers, of a spare one, or of none.
func (r *carelessRun) mistype() bool {
	address := pick(r, []string{vacantAddress, pick(r, r.own()).Address()})
	if r.neighbours != "" && r.w.Rand().IntN(5) > 0 {
		address = pick(r, r.neighbourNodes()).Address
	}
	if r.nodes.has(address) {
		return false
	}
	if d := r.diskAt(address); d != nil && d.neighbours {
		r.counts["an address is the neighbour's"]++
	}
	nodes := slices.Clone(r.nodes)
	nodes[r.w.Rand().IntN(len(nodes))].Address = address
	return r.deploy(nodes)
}

// swapServers lets two servers come back at each other's address.
func (r *carelessRun) swapServers() bool {
	a := r.anyListed()
	b := r.anyListed()
	if a == b || a.down || b.down {
		return false
	}
	r.swap(a, b)
	return true
}

func (r *carelessRun) swap(a, b *disk) {
	ofA := a.dump(r.w.Now())
	ofB := b.dump(r.w.Now())
	r.load(a, ofB, r.downtime())
	r.load(b, ofA, r.downtime())
}

func (r *carelessRun) restoreOne() bool {
	d := r.anyListed()
	r.load(d, pick(r, r.backups)[slices.Index(r.disks, d)], r.downtime())
	return true
}

// restoreAll restores a backup onto the servers that had keys then. The proxies may be stopped meanwhile.
func (r *carelessRun) restoreAll() bool {
	stops := r.w.Rand().IntN(2) == 0
	for i, from := range pick(r, r.backups) {
		if len(from.copies) > 0 && stops {
			r.load(r.disks[i], from, 0)
		} else if len(from.copies) > 0 {
			r.load(r.disks[i], from, r.downtime())
		}
	}
	if stops {
		r.stopAll()
		r.chaos.After(time.Millisecond, r.startAll)
	}
	return true
}

// restoreAstray restores some dumps of a backup onto any servers.
func (r *carelessRun) restoreAstray() bool {
	for _, from := range pick(r, r.backups) {
		if len(from.copies) > 0 && r.w.Rand().IntN(3) > 0 {
			r.load(r.anyListed(), from, r.downtime())
		}
	}
	return true
}

func (r *carelessRun) wipe() bool {
	r.load(r.anyListed(), &dump{}, r.downtime())
	return true
}

func (r *carelessRun) wipeAtOnce() bool {
	r.load(r.anyListed(), &dump{}, 0)
	return true
}

func (r *carelessRun) crashServer() bool {
	r.crash(r.anyListed(), r.downtime())
	return true
}

func (r *carelessRun) killProxy() bool {
	p := pick(r, r.deployed())
	if !p.runs {
		return false
	}
	p.kill()
	r.chaos.After(r.between(0, 300*time.Millisecond), r.startAll)
	return true
}

// otherTopology replaces the fleet by a sole proxy, or the other way round. The store keeps its plan. The file may be an old one.
func (r *carelessRun) otherTopology() bool {
	r.stopAll()
	r.shared = !r.shared
	if len(r.files) > 0 && r.w.Rand().IntN(3) == 0 {
		r.edit(pick(r, r.files))
	}
	r.startAll()
	if !r.shared && r.w.Rand().IntN(2) == 0 {
		r.edit(r.meant)
		r.chaos.After(3*time.Second, func() {
			if !r.repairing {
				r.commit(resize)
			}
		})
	}
	return true
}

// giveAway lets the neighbour add a server that has been retired, and that earlier files and dumps still list.
func (r *carelessRun) giveAway() bool {
	if r.neighbours == "" || r.neighbour.shared || len(r.own()) < ownServers || !r.isQuiet() {
		return false
	}
	for _, d := range r.spare(slices.Concat(r.nodes, r.meant)) {
		if d.record.isNote() && !d.down {
			r.give(d)
			return true
		}
	}
	return false
}

// give waits until the neighbour has moved keys to a server.
func (r *carelessRun) give(d *disk) {
	d.neighbours = true
	nodes := r.neighbourNodes()
	p := r.neighbour.processes[0]
	p.file = fileWith(nodes, false)
	p.start()
	defer p.kill()
	r.traps = nil
	arrived := func() bool {
		return p.healthy() && len(p.rerouter.Layout().WithKeys()) == len(nodes) && !p.rerouter.Move().Active()
	}
	if !r.soon(20*time.Second, arrived) {
		r.fail(errStuck, "a retired server cannot join the neighbour's pool: %s", r.neighbour.describe())
	}
}
