package simtest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/resp"
)

var (
	errLostWrite   = errors.New("lost write")
	errOldValue    = errors.New("old value")
	errLateWrite   = errors.New("late write")
	errPhantom     = errors.New("write that must not be executed")
	errOverwritten = errors.New("full copy deletes a write")
	errNoProgress  = errors.New("no progress")
)

// failoverAudit checks the replies to clients, the commands that servers execute, and each record of a node against the servers' data.
type failoverAudit struct {
	fault   error         // the first
	keys    []string      // that clients use
	writes  [][]*appended // by the index of the key
	byToken map[string]*appended
	// overwritten is the first server that has lost a write to a full copy, or nil.
	overwritten *groupServer
	// lostData has the run ids of the processes that have crashed without saving all their data.
	lostData map[string]bool
	// forgotten is set once a controller may have begun without a record: after the restart of a sole proxy, or the loss of the store.
	forgotten bool
	moves     bool // keys may have moved
	moveEnded bool // see watchMove
	readsLast bool // the pool has always had reads: primary
	// hasOutdatedStore is set from a restore of the store until the pool is whole again.
	hasOutdatedStore bool
	// coordinators has the plan with which each has taken its role, in their order. Terms can begin again with the store.
	coordinators []state.Plan
}

// appended is a client's write. It appends a token that no other write has.
type appended struct {
	token string
	name  string // of its key
	// on is the server that has executed it, or nil. by is the run id of that process.
	on *groupServer
	by string
	// counter is the write counter of that server at the time.
	counter int64
	// kept is the time from which it must last, or 0. That is when it was acknowledged, or read with reads: primary.
	kept time.Duration
	// forgiven is set if the manual allows its loss, and givenUp if an operator has allowed its deletion.
	forgiven, givenUp bool
	refused           bool
	lateOn            []*groupServer // see lateStream
	// terms has the term of each node when the client stopped waiting, or is nil.
	terms []uint64
}

func (w *appended) isIn(value string) bool {
	return strings.HasPrefix(value, w.token) || strings.Contains(value, ","+w.token)
}

func (w *appended) isOn(s *groupServer) bool {
	value, _ := s.Get(0, w.name)
	return w.isIn(value)
}

func (r *failoverRun) fail(kind error, format string, args ...any) {
	if r.fault == nil {
		r.fault = fmt.Errorf("%w at %v: %s", kind, r.w.Now(), fmt.Sprintf(format, args...))
		r.w.Logf("audit", "%v", r.fault)
	}
}

// command returns a command for a client of a process, and the function that checks its reply, which is nil if the connection breaks.
func (r *failoverRun) command(p *process, key int, writes bool) (args []string, done func(reply []byte)) {
	if !writes {
		began := r.w.Now()
		return []string{"GET", r.keys[key]}, func(reply []byte) { r.checkRead(p, key, began, reply) }
	}
	r.values++
	w := &appended{token: strconv.Itoa(r.values) + ",", name: r.keys[key]}
	r.byToken[w.token] = w
	r.writes[key] = append(r.writes[key], w)
	return []string{"APPEND", r.keys[key], w.token}, func(reply []byte) { r.checkWrite(p, w, reply) }
}

func (r *failoverRun) checkWrite(p *process, w *appended, reply []byte) {
	r.w.Logf(clientHost, "%s answers write %s with %q", p.host, w.token, reply)
	switch {
	case reply == nil || strings.HasPrefix(string(reply), "-UNCERTAIN"):
		r.counts["uncertain writes"]++
		for _, g := range r.groups {
			w.terms = append(w.terms, g.term())
		}
	case reply[0] == '-':
		r.counts["refused commands"]++
		w.refused = true
		if w.on != nil {
			r.fail(errPhantom, "write %s is executed, but gets %q", w.token, reply)
		}
	case w.on == nil:
		r.fail(errLostWrite, "write %s is acknowledged, but no server has executed it", w.token)
	default:
		r.counts["acknowledged writes"]++
		r.keep(w)
	}
}

// keep notes that a write must last from now on.
func (r *failoverRun) keep(w *appended) {
	if w.kept == 0 {
		w.kept = r.w.Now()
		for _, record := range w.on.group.records() {
			r.checkCopies(w, record)
		}
	}
}

func (r *failoverRun) checkRead(p *process, key int, began time.Duration, reply []byte) {
	if reply == nil || reply[0] == '-' {
		r.w.Logf(clientHost, "%s answers a read of key %d with %q", p.host, key, reply)
		r.counts["refused commands"]++
		return
	}
	r.counts["reads"]++
	text, _ := resp.Bulk(reply)
	value := string(text)
	for _, w := range r.writes[key] {
		switch has := w.isIn(value); {
		case has && r.readsLast:
			r.keep(w)
		case !has && w.kept != 0 && w.kept < began && !w.forgiven:
			r.fail(errOldValue, "%s answers a read from %v with %q, without write %s from %v", p.host, began, value, w.token, w.kept)
		}
	}
}

// checkCopies checks that the primary of a record and its replicas in sync have a write that must last.
func (r *failoverRun) checkCopies(w *appended, record *state.Replication) {
	if w.kept == 0 || w.givenUp || w.on.group.swept[w.name] {
		return
	}
	g := w.on.group
	isInherited := record.Former == w.by && !outdatedStore.when(r.hasOutdatedStore)
	if s := g.process(record.Primary); s != nil && (!w.forgiven || isInherited) && !w.isOn(s) {
		r.fail(errLostWrite, "the primary at %s lacks write %s from %v: %+v", s.Address(), w.token, w.kept, *record)
	}
	for _, entry := range record.InSync() {
		s := g.process(entry.RunID)
		if s != nil && !w.forgiven && !w.isOn(s) && !unconfirmedReplica.when(entry.Unconfirmed) && !skippingReplica.when(s.HasSkipped()) {
			r.fail(errLostWrite, "the replica at %s is in sync, but lacks write %s from %v", s.Address(), w.token, w.kept)
		}
	}
}

// eachWrite calls f with the writes that a node has executed.
func (r *failoverRun) eachWrite(g *replicaGroup, f func(*appended)) {
	for _, writes := range r.writes {
		for _, w := range writes {
			if w.on != nil && w.on.group == g {
				f(w)
			}
		}
	}
}

// getsFullCopy is called before a server's data is replaced.
func (r *failoverRun) getsFullCopy(s *groupServer) {
	r.counts["full copies"]++
	s.wasReset = false
	g := s.group
	var had []*appended
	r.eachWrite(g, func(w *appended) {
		isExempt := lateStream.when(slices.Contains(w.lateOn, s)) ||
			uncountedWrite.when(w.forgiven && w.counter >= state.CounterBase && s.counter() == w.counter)
		if w.kept != 0 && !w.givenUp && !g.swept[w.name] && w.isOn(s) && !isExempt {
			had = append(had, w)
		}
	})
	s.Loop.AtEnd(func() {
		lacks := slices.IndexFunc(had, func(w *appended) bool { return !w.isOn(s) })
		switch {
		case lacks < 0:
		case r.savesUsers && s.Primary() != "" && len(r.serverAt(s.Primary()).ended) > 0:
			r.orphan(g)
			r.loseAllCopies(g, savedReplicaLogin)
		default:
			r.overwritten = cmp.Or(r.overwritten, s)
			r.fail(errOverwritten, "the server at %s loses write %s to a copy from %s", s.Address(), had[lacks].token, s.Primary())
		}
	})
}

// counter returns the server's write counter, or 0.
func (s *groupServer) counter() int64 {
	text, _ := s.Get(0, state.CounterKey)
	counter, _ := strconv.ParseInt(text, 10, 64)
	return counter
}

// term returns the node's latest term.
func (g *replicaGroup) term() (term uint64) {
	for _, record := range g.records() {
		term = max(term, record.Term)
	}
	return term
}

// executes is called before a server executes a command.
func (r *failoverRun) executes(host *server, id int64, args [][]byte) {
	name := string(args[0])
	if !slices.Contains([]string{"APPEND", "SET", "REPLICAOF", "ACL", "UNLINK", "RESTORE", "RPUSH"}, name) {
		return
	}
	s := r.serverAt(host.Address())
	if name == "APPEND" {
		r.appends(s, r.byToken[string(args[2])])
		return
	}
	if name == "RPUSH" {
		s.group.held[string(args[1])] = true
		return
	}
	if name == "ACL" && string(args[1]) != "SETUSER" {
		return
	}
	step := name
	if name == "REPLICAOF" && string(args[1]) == "NO" {
		step = "PROMOTE"
	}
	if r.spring(step, s); s.down {
		return
	}
	r.checkController(s, id, args)
	switch {
	case name == "SET" && string(args[1]) == state.MarkerKey:
		r.marks(s, args[2])
	case name == "UNLINK":
		for _, key := range args[1:] {
			s.group.swept[string(key)] = true
		}
	case name == "REPLICAOF":
		s.promoted = step == "PROMOTE"
	case name == "RESTORE":
		s.group.held[string(args[1])] = true
		r.counts["keys that move"]++
	}
}

// appends is called before a server executes a client's write.
func (r *failoverRun) appends(s *groupServer, w *appended) {
	g := s.group
	switch {
	case w.on != nil:
		r.fail(errPhantom, "write %s is executed twice", w.token)
	case w.refused:
		r.fail(errPhantom, "write %s is executed after its refusal", w.token)
	case w.terms != nil && w.terms[g.key] < g.term() && g.records()[0].Term == g.term() && g.records()[0].Primary == s.RunID():
		r.fail(errLateWrite, "the server at %s executes write %s of term %d in term %d", s.Address(), w.token, w.terms[g.key], g.term())
	}
	w.on = s
	w.by = s.RunID()
	w.counter = s.counter()
	w.givenUp = forcedPrimary.when(g.forced)
	w.forgiven = w.givenUp || outdatedStore.when(r.hasOutdatedStore)
}

// checkController checks that a server takes no command from a controller after one from its successor.
func (r *failoverRun) checkController(s *groupServer, id int64, args [][]byte) {
	_, name := s.Sender(id)
	digits, isCoordinator := strings.CutPrefix(strings.TrimSuffix(name, peers.CopierSuffix), peers.NamePrefix+"control-")
	if !isCoordinator && !r.shared {
		digits = name[len(peers.NamePrefix):][:8] // see program.boot
	}
	number, err := strconv.Atoi(digits)
	if err != nil { // a reload tries whether the server allows the command
		return
	}
	if isCoordinator {
		number = r.placeOfCoordinator(uint64(number))
	}
	if number < s.controller {
		r.fail(errLateWrite, "the server at %s executes %.40q of controller %d after a command of %d", s.Address(), args, number, s.controller)
	}
	s.controller = number
}

// placeOfCoordinator returns how many coordinators there have been up to the latest one with a term.
func (r *failoverRun) placeOfCoordinator(term uint64) int {
	for k, first := range slices.Backward(r.coordinators) {
		if first.Term == term {
			return k + 1
		}
	}
	return 0
}

// marks is called before a server stores a marker.
func (r *failoverRun) marks(s *groupServer, text []byte) {
	var m struct {
		Incarnation string
		Replication *state.Replication
	}
	if err := json.Unmarshal(text, &m); err != nil {
		panic(err)
	}
	if strings.HasPrefix(m.Incarnation, "{") { // it only covers the marker
		r.marks(s, []byte(m.Incarnation))
		return
	}
	g := s.group
	if m.Replication == nil {
		m.Replication = &state.Replication{Term: g.term(), Primary: s.RunID()}
	}
	before := g.marked
	isForgotten := before != nil && r.forgotten && (r.hasOutdatedStore || r.hasSlowDisks) && g.process(before.Primary) == nil
	if before != nil && m.Replication.Term < before.Term && !isForgotten { // a start has only reached a former primary
		return
	}
	g.marked = m.Replication
	g.lostPrimary = false
	if before != nil {
		r.countChanges(before, g.marked)
	}
	r.recorded(g, before, g.marked)
}

// stores is called with each plan in the store.
func (r *failoverRun) stores(_ *process, text string) {
	var plan state.Plan
	if err := json.Unmarshal([]byte(strings.Trim(text, "[]")), &plan); err != nil {
		panic(err)
	}
	if n := len(r.coordinators); n == 0 || r.coordinators[n-1].Term != plan.Term || r.coordinators[n-1].By != plan.By {
		r.coordinators = append(r.coordinators, plan)
	}
	for _, node := range plan.Servers {
		if node.Name == "" {
			continue
		}
		s := r.serverAt(node.Address)
		before := s.group.planned
		s.group.planned = node.Replication
		if marked := s.group.marked; before != nil && marked != nil && node.Replication == nil && marked.Serial > before.Serial {
			r.forget() // a coordinator has ended between a marker and its plan, so its successor cannot trust the store
		}
		if node.Replication != nil && node.Replication.Term < s.group.term() {
			s.group.planned = nil
		}
		if after := s.group.planned; after != nil && r.recorded(s.group, before, after) {
			r.chaos.After(0, func() { r.spring("PLAN", s) })
		}
	}
}

// recorded checks a node's record, and reports whether it differs from the one before, which may be nil.
func (r *failoverRun) recorded(g *replicaGroup, before, after *state.Replication) bool {
	if before != nil && before.Term == after.Term && before.Candidate == after.Candidate && slices.Equal(before.Replicas, after.Replicas) {
		return false
	}
	r.w.Logf("audit", "node %s has the record %+v", g.name, *after)
	r.hurry(150 * time.Millisecond)
	r.checkNoSkipperLeads(g, after)
	r.reviewCopies(g)
	r.eachWrite(g, func(w *appended) { r.checkCopies(w, after) })
	return true
}

func (r *failoverRun) countChanges(before, after *state.Replication) {
	switch {
	case after.Term != before.Term && after.Former != "":
		r.counts["failovers"]++
	case after.Primary != before.Primary:
		r.counts["restarted or chosen primaries"]++
	case len(after.Awaited()) < len(before.Awaited()):
		r.counts["drops"]++
	case len(after.InSync()) > len(before.InSync()):
		r.counts["joins"]++
	}
}
