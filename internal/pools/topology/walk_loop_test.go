package topology

import (
	"fmt"
	"slices"

	"ringmain/router"
)

// walkSlot says what a connection for clients' commands is for. An event loop has at most one connection for each walkSlot.
type walkSlot struct {
	server            int
	refuge, dedicated bool
}

// walkMissed is an event loop's record for a server that is out: see Missed.
type walkMissed struct {
	keys                map[string]bool
	incomplete, flushed bool
}

// walkLoop is the model of an event loop.
type walkLoop struct {
	p        *walkProxy
	snapshot *router.Snapshot
	down     [walkServers]bool
	held     [walkServers]bool // commands for these servers are held back
	runID    [walkServers]string
	conns    map[walkSlot]*walkConn
	missed   [walkServers]*walkMissed
	further  *router.Snapshot // for a mutant: where it looks for a key without a place
	posts    []func()
}

// turn executes the next call from the controller.
func (l *walkLoop) turn() {
	if len(l.posts) > 0 {
		f := l.posts[0]
		l.posts = l.posts[1:]
		f()
	}
}

// everywhere makes each event loop call the function do, and waits until all have.
func (p *walkProxy) everywhere(do func(*walkLoop)) {
	left := walkLoops
	for _, l := range p.loops {
		l.posts = append(l.posts, func() {
			do(l)
			left--
		})
	}
	if p.w.mutant != "no barrier between loops" {
		p.until(0, func() bool { return left == 0 })
	}
}

// fall makes the event loop stop using a server.
func (l *walkLoop) fall(server int) {
	l.down[server] = true
	if l.missed[server] == nil {
		l.missed[server] = &walkMissed{keys: map[string]bool{}}
	}
	for slot, c := range l.conns {
		if slot.server == server {
			l.p.close(c)
		}
	}
}

func (p *walkProxy) TakeOut(server int, _ string) {
	p.everywhere(func(l *walkLoop) { l.fall(server) })
}

func (p *walkProxy) Hold(server int, prepared router.View, vacated []Vacated) {
	p.holding = true
	if p.w.mutant == "dirty only what the last view used" {
		for k := range walkServers {
			refugeUsed := slices.ContainsFunc(walkKeys, func(key string) bool {
				at := p.loops[0].snapshot.Pick(0, []byte(key))
				return at.Rerouted && int(at.Server) == k
			})
			p.controller.servers[k].dirty = p.controller.servers[k].dirty && refugeUsed
		}
		prepared = p.controller.view()
	}
	if p.w.mutant == "markers before the barrier" {
		p.late = append(p.late, func() { p.hold(server, prepared, vacated) })
		return
	}
	p.hold(server, prepared, vacated)
}

func (p *walkProxy) hold(server int, prepared router.View, vacated []Vacated) {
	p.everywhere(func(l *walkLoop) {
		l.held[server] = true
		l.snapshot = l.snapshot.WithView(0, prepared)
	})
	if p.w.mutant == "no barrier between loops" {
		return
	}
	var at []*walkConn
	for _, l := range p.loops {
		for slot, c := range l.conns {
			if slices.ContainsFunc(vacated, func(x Vacated) bool { return x.Server == slot.server && (!x.Refuge || slot.refuge) }) {
				at = append(at, c)
			}
		}
	}
	busy := func(c *walkConn) bool {
		return slices.ContainsFunc(p.w.open, func(o *walkOp) bool { return o.conn == c && !o.done })
	}
	if !p.until(12, func() bool { return !slices.ContainsFunc(at, busy) }) {
		for _, c := range at {
			if busy(c) {
				p.close(c)
			}
		}
	}
}

func (p *walkProxy) Serve(view router.View, uses []Use) {
	if p.ending {
		return
	}
	p.holding = false
	late := p.late
	p.late = nil
	if p.w.mutant == "markers before the barrier" {
		for _, f := range late {
			f()
		}
		late = nil
	}
	p.serve(view, uses)
	for _, f := range late {
		f()
	}
}

func (p *walkProxy) serve(view router.View, uses []Use) {
	skipped := view.Dirty
	switch p.w.mutant {
	case "refuges not dirty":
		view.Dirty = nil
	case "dirty forgotten at a second failure":
		if view.Rerouted != nil {
			view.Dirty = nil
		}
	case "plain fail":
		if view.Rerouted == nil {
			for i := range uses {
				if uses[i].Down != "" && p.controller.ended != "" && p.controller.servers[i].runID != "" {
					uses[i] = Use{RunID: p.controller.servers[i].runID}
				}
			}
		}
	}
	p.everywhere(func(l *walkLoop) {
		l.snapshot = l.snapshot.WithView(0, view)
		l.further = nil
		if p.w.mutant == "a dirty substitute skipped" {
			v := view
			v.Out, v.Dirty = router.NewServerSet(walkServers), nil
			for i := range walkServers {
				if view.Out.Has(i) || skipped.Has(i) {
					v.Out[0] |= 1 << i
				}
			}
			l.further = l.snapshot.WithView(0, v)
		}
		for i, u := range uses {
			if u.Down != "" {
				l.fall(i)
			} else {
				l.down[i], l.runID[i] = false, u.RunID
			}
			l.held[i] = false
		}
	})
}

func (p *walkProxy) TakeMissed(server int) (whole Missed) {
	p.everywhere(func(l *walkLoop) {
		a := l.missed[server]
		if a == nil {
			return
		}
		for key := range a.keys {
			whole.Keys = append(whole.Keys, key)
		}
		clear(a.keys)
		incomplete := a.incomplete && !(p.w.mutant == "one loop's overflow ignored" && l == p.loops[1])
		whole.Incomplete, whole.Flushed = whole.Incomplete || incomplete, whole.Flushed || a.flushed
	})
	switch p.w.mutant {
	case "no record":
		whole.Keys = nil
	case "overflow ignored":
		whole.Incomplete = false
	case "flush ignored":
		whole.Flushed = false
	}
	return whole
}

func (p *walkProxy) ForgetMissed(server int) {
	p.everywhere(func(l *walkLoop) { l.missed[server] = nil })
}

// conn returns a connection for clients' commands, nil if there is none now.
func (l *walkLoop) conn(slot walkSlot) *walkConn {
	c := l.conns[slot]
	switch {
	case c == nil:
		if c = l.p.dial(slot.server, slot.refuge); c != nil {
			l.conns[slot] = c
		}
		return nil
	case c.runID == "":
		return nil
	case c.runID != l.runID[slot.server] && l.p.w.mutant != "run id not compared":
		l.p.close(c)
		l.p.controller.ProcessChanged(slot.server)
		return nil
	}
	return c
}

// client executes a client's command, if its key is served now.
func (l *walkLoop) client(key string, write bool) {
	w := l.p.w
	place := l.snapshot.Pick(0, []byte(key))
	if l.down[place.Server] && !place.Rerouted && l.further != nil {
		place = l.further.Pick(0, []byte(key))
	}
	server := int(place.Server)
	if l.down[server] || l.held[server] {
		return
	}
	c := l.conn(walkSlot{server, place.Rerouted, w.rng.IntN(4) == 0})
	if c == nil {
		return
	}
	o := &walkOp{key: key, write: write, start: w.now, conn: c}
	w.open = append(w.open, o)
	if write && place.Rerouted {
		l.recordMissed(key)
	}
	c.queue = append(c.queue, w.message(o, place))
}

// recordMissed records that a key was written while its home was out. Sometimes, the record overflows.
func (l *walkLoop) recordMissed(key string) {
	a := l.missed[l.snapshot.Home(0, []byte(key)).Server]
	switch {
	case a == nil:
	case l.p.w.rng.IntN(60) == 0:
		a.incomplete, a.keys = true, map[string]bool{}
	case !a.incomplete:
		a.keys[key] = true
	}
}

// message returns the message that carries a client's command to a place: a GET or, if o.write is set, a SET of a new value,
// which may be deleted at once.
func (w *walk) message(o *walkOp, place router.Place) walkMessage {
	keys := func(s *walkServer) map[string]int {
		if place.Rerouted {
			return s.data.refuge
		}
		return s.data.home
	}
	if !o.write {
		return walkMessage{what: fmt.Sprint("GET ", o.key, place), op: o, do: func(s *walkServer) any { return keys(s)[o.key] }, then: func(v any) {
			if !o.done {
				o.done = true
				w.check(o, v.(int))
			}
		}}
	}
	o.value = w.id()
	deletes := w.rng.IntN(5) == 0
	w.writes[o.key] = append(w.writes[o.key], o)
	return walkMessage{what: fmt.Sprint("SET ", o.key, o.value, place), op: o, do: func(s *walkServer) any {
		if keys(s)[o.key] = o.value; deletes {
			delete(keys(s), o.key)
		}
		return 0
	}, then: func(any) {
		if !o.done {
			o.done, o.end = true, w.now
		}
		o.over = w.now
	}}
}

// connsTo returns connections to the servers of all places. ok is false if one of these servers has no connection now.
func (l *walkLoop) connsTo(places router.PoolPlaces) (conns []*walkConn, ok bool) {
	for i := range places.Count {
		server := int(places.Place(i).Server)
		if l.down[server] || l.held[server] {
			return nil, false
		}
		c := l.conn(walkSlot{server, false, false})
		if c == nil {
			return nil, false
		}
		conns = append(conns, c)
	}
	return conns, true
}

// flush executes a client's FLUSHALL, if all servers can be flushed now.
func (l *walkLoop) flush() {
	w := l.p.w
	conns, ok := l.connsTo(l.snapshot.PlacesToFlush(0))
	if !ok {
		return
	}
	l.snapshot.EachOut(0, func(server int32) {
		if a := l.missed[server]; a != nil {
			a.flushed = true
		}
	})
	left := len(conns)
	var ops []*walkOp
	for _, key := range walkKeys { // for the checker, a flush is a write to every key, with a value that no read returns
		o := &walkOp{key: key, write: true, value: w.id(), start: w.now}
		ops = append(ops, o)
		w.writes[key] = append(w.writes[key], o)
	}
	for _, c := range conns {
		o := &walkOp{conn: c, start: w.now}
		w.open = append(w.open, o)
		c.queue = append(c.queue, walkMessage{what: "a client's FLUSHALL", op: o, do: func(s *walkServer) any {
			marker := s.data.marker
			s.data = noData()
			s.data.marker = marker
			return 0
		}, then: func(any) {
			if o.done {
				return
			}
			o.done = true
			if left--; left == 0 {
				for _, x := range ops {
					x.end, x.over = w.now, w.now
				}
			}
		}})
	}
}
