package replset

import (
	"cmp"
	"errors"
	"fmt"

	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// This file models what a node's ops do to its servers and its pool. world_test.go decides when they do it.

var (
	errSilent  = errors.New("no answer")
	errRefused = errors.New("NOPERM")
)

// write is the latest one in a server's data.
type write struct{ previous *write }

func (w *write) includes(other *write) bool {
	for w != nil && w != other {
		w = w.previous
	}
	return w == other
}

type server struct {
	Status
	traits traits.Traits
	data   *write
	// login is the run id of the primary that accepts it as a replica.
	login string
	// moduleData has the UsesModules and Search that a Vet finds on it before a full copy.
	moduleData Result
	// end is the result of InspectLink, or zero for OpenLink.
	end LinkEnd
	faults
}

type faults struct {
	// Calls to a crashed server fail at once, and those to a hung one time out. Only the latter keeps its links.
	crashed, hung, refuses bool
	// A server that is unlinked has no link in either role. One that lags keeps its link, but executes nothing.
	unlinked, lags bool
}

// newServer returns an empty process.
func (w *world) newServer(address string) *server {
	id := w.newID()
	neverReset := state.Counters{Reset: state.ShortHash("")}
	return &server{Status: Status{Address: address, RunID: id, ReplID: id, Counters: neverReset, BacklogSize: 1 << 20}, traits: traits.Traits{RunID: id}}
}

func (w *world) newID() string {
	w.ids++
	return fmt.Sprint("id", w.ids)
}

func (s *server) err() error {
	switch {
	case s.crashed, s.hung:
		return errSilent
	case s.refuses:
		return errRefused
	}
	return nil
}

func (s *server) inspect() Status {
	if err := s.err(); err != nil {
		return Status{Address: s.Address, Err: err, Refuses: err == errRefused, IsSilent: s.hung}
	}
	return s.Status
}

func (s *server) poll() Status {
	found := s.inspect()
	found.Marker, found.Keys, found.Counters.Reset = nil, 0, ""
	return found
}

func (w *world) promote(s *server) {
	if s.IsReplica {
		s.IsReplica, s.Linked, s.Upstream = false, false, ""
		s.PreviousReplID, s.ForkedAt, s.ReplID = s.ReplID, s.Offset, w.newID()
	}
}

// replicate brings each replica with a link up to date.
func (w *world) replicate() {
	for _, s := range w.servers {
		s.Followers = 0
	}
	for _, s := range w.servers {
		if !s.IsReplica {
			continue
		}
		source := w.server(s.Upstream)
		s.Linked = s.login == source.RunID && !s.crashed && !s.unlinked && !source.crashed && !source.unlinked
		if s.Linked {
			source.Followers++
		}
		if s.Linked && !s.lags {
			s.ReplID, s.Offset, s.Marker, s.Keys, s.data = source.ReplID, source.Offset, source.Marker, source.Keys, source.data
		}
	}
}

// write is a client's, through a proxy with the published state. It is acknowledged if all awaited replicas echo it.
func (w *world) write() {
	r, primary := w.plan.Record, w.server(w.plan.Primary)
	w.writesPass = !w.isIdle && w.inUse && r != nil && !r.Held && !r.RefusesWrites() && primary.inspect().RunID == r.Primary && !primary.IsReplica
	if w.writesPass {
		primary.data = &write{primary.data}
		primary.Offset++
		primary.Keys++
	}
	w.replicate()
	for _, entry := range r.Awaited() {
		s := w.server(entry.Address)
		w.writesPass = w.writesPass && s.inspect().RunID == entry.RunID && s.data == primary.data
	}
	if w.writesPass {
		w.acknowledged = primary.data
	}
}

// execute carries out an op.
func (w *world) execute(op Op) (r Result) {
	if op.Server() == "" {
		return w.executeInPool(op)
	}
	s := w.server(op.Server())
	if s.err() != nil {
		return failure(op, s.inspect())
	}
	switch op := op.(type) {
	case Poll:
		r.Status = s.poll()
	case Inspect:
		r.Status = s.inspect()
	case Promote:
		w.promote(s)
		r.Status = s.inspect()
	case Release:
		w.promote(s)
	case ReadTraits, Review:
		r.Traits, r.Past = s.traits, Past{RunID: s.RunID, IsReplica: s.IsReplica, Orders: 1, Reset: s.Counters.Reset}
	case Vet:
		r.Traits, r.Err = w.server(op.Primary).traits, w.server(op.Primary).err()
		if found := w.server(op.Primary).moduleData; op.NeedsCopy {
			r.UsesModules, r.Search = found.UsesModules, found.Search
		}
	case CheckCounter: // no counter is ever lost
		r.Counts = true
	case RevokeLogin:
		s.login = ""
	case Attach:
		if s.RunID != op.Replica.RunID || w.server(op.Primary.Address).inspect().RunID != op.Primary.RunID {
			return Result{Err: ErrRestarted}
		}
		r.Status, r.Shielded = s.poll(), op.Shield
		s.IsReplica, s.Upstream, s.login = true, op.Primary.Address, op.Primary.RunID
	case InspectLink:
		r.End = cmp.Or(s.end, OpenLink)
	case Relink: // it mends nothing
		r.Failure = ConnectFailure{Why: state.Condition{Code: state.CannotConnect, Cause: state.NoAnswer}, IsBestAddress: true, EndsRound: true}
	case CatchUp:
		if reached, _ := s.CatchesUp(op.Replica, &op.Primary); !reached {
			r.Err = errors.New("it has not caught up")
		}
	}
	return r
}

// failure returns the result of an op whose server has not answered.
func failure(op Op, found Status) Result {
	r := Result{Err: found.Err, Status: found}
	switch op := op.(type) {
	case ReadTraits:
		r.Traits = op.Known
	case Review:
		r.Traits = op.Known
	}
	return r
}

func (w *world) executeInPool(op Op) (r Result) {
	switch op := op.(type) {
	case Publish:
		w.publish(op.State)
	case Keep:
		w.publish(op.State)
	case TakeOut:
		w.inUse, w.takenOutFor = false, op.Why.Code
		w.publish(op.State)
	case Install:
		w.inUse = false
		w.publish(op.State)
	case Store:
		r.Err = w.writeMarker(op.State)
	case Return:
		if r.Err = errSilent; op.Promoted || w.down != op.State.Primary {
			r.Err = w.putInUse(op.State)
		}
	case Spread:
		r.Effective, r.Err = w.now.Add(permitTime), w.server(op.Through).err()
	}
	return r
}

func (w *world) publish(st State) {
	w.plan = st
	w.view.Epoch = max(w.view.Epoch, st.Epoch)
	for _, s := range w.servers {
		w.history.add(s.Address, string(w.entryOf(s.Address).State))
	}
}

// entryOf returns the published entry of a replica, or zero.
func (w *world) entryOf(address string) state.Replica {
	if w.plan.Record == nil {
		return state.Replica{}
	}
	return w.plan.Record.Replica(address)
}

func listed(st State) state.Listed {
	return state.Listed{Name: "node", Weight: 1, Address: st.Primary, Replicas: st.Replicas}
}

func (w *world) writeMarker(st State) error {
	s := w.server(st.Primary)
	if s.err() != nil || s.IsReplica || st.Record != nil && s.RunID != st.Record.Primary {
		return errSilent
	}
	s.Marker = &state.Marker{
		Pool: w.view.Pool, Epoch: max(w.view.Epoch, st.Epoch), RunID: s.RunID, Replication: st.Record,
		Layout: &state.Layout{Servers: []state.Listed{listed(st)}},
	}
	s.Marker.ID = w.view.Identity.ID
	s.Offset++
	return nil
}

func (w *world) putInUse(st State) error {
	w.view.Epoch++
	if err := w.writeMarker(st); err != nil {
		return err
	}
	if data := w.server(st.Primary).data; !data.includes(w.acknowledged) {
		if !w.mayLoseWrites {
			w.fatalf("%s comes into use without an acknowledged write", st.Primary)
		}
		w.acknowledged = data
	}
	w.inUse = true
	w.publish(st)
	return nil
}
