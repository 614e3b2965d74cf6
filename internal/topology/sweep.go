package topology

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/remote"
	"ringmain/internal/remote/erase"
	"ringmain/internal/state"
)

const (
	// scanCount is the approximate number of keys that a server examines for each SCAN.
	scanCount = 250
	// When a change of the list gives keys to other servers, old copies of these keys stay on their previous server.
	// These copies are called leftovers. The Controller deletes leftovers for cleaningTime, and then does other work.
	// It pauses for as long as the rate of moves demands, or else for cleaningPause.
	cleaningTime  = 30 * time.Millisecond
	cleaningPause = 30 * time.Millisecond
	// securePause is the pause between two looks at replicas and disks.
	securePause = 100 * time.Millisecond
)

// sweeper deletes leftovers, between the other work of the Controller, and tells operators when a move has ended.
type sweeper struct {
	c         *Controller
	unsecured map[int]*Securing // by slot, see secureLater
	securing  state.Condition   // what the sweep waits for
	pending   state.Pending     // the strays that clean spares
	// followsKeptData is set from the switch of a server that keeps its data, until its keys are secured elsewhere.
	followsKeptData bool
	// swept is finished when no leftovers remain, and is nil from then on. The outcome of the move is then published.
	swept  *request
	logged string // the latest outcome in the log
}

// cleaning says how far the deletion of a server's leftovers has progressed.
type cleaning struct {
	owner     func(key []byte) int
	databases []int // the databases that remain to be cleaned
	cursor    string
	deleted   int // keys
	// strays and strayHomes are as in server.
	strays     int
	strayHomes map[int]bool
	// roundTrip is the shortest time that a call has taken, and cost the work for each key that the latest step has examined.
	roundTrip time.Duration
	cost      float64
}

// batch returns how many keys the next step of a sweep should examine.
func (w *sweeper) batch(progress *cleaning) int {
	c := w.c
	if c.set.Moves == nil {
		return scanCount
	}
	waits := progress.roundTrip
	if progress.cost > move.ExamineCost {
		waits *= 3 // it also confirms the markers, and deletes
	}
	pauses := c.agreement.terms().shortestPause.Seconds() / cleaningTime.Seconds()
	waits += time.Duration(float64(waits) * pauses) // the steps must make up for the pauses between them
	return min(c.set.Moves.Board.Step(waits, progress.cost), move.MaxBatch)
}

// deleteLeftovers deletes the next part of a server's leftovers, and counts its strays. When all leftovers are deleted, the list can change again.
func (w *sweeper) deleteLeftovers(i int) {
	c := w.c
	s := &c.servers[i]
	if s.saving != nil && !s.saving.isSavingRecord(c.world.Now(), func(args ...string) (string, error) { return c.callWords(i, args...) }) {
		s.saving = nil
	}
	if s.leftovers && (!w.secure() || s.saving != nil) {
		s.retry = c.world.Now().Add(securePause)
		return
	}
	done, err := w.cleanStep(i)
	switch {
	case err != nil:
		s.cleaning = nil
		c.log(i).Debug("keys that have other servers now are not deleted yet", "cause", err)
		if m := c.set.Moves; m != nil && remote.IsRefusal(err) {
			m.Board.Update(func(st *move.Status) { st.Note = fmt.Sprintf("node %q cannot be swept: %v", s.Name, err) })
		}
	case done:
		deleted := s.cleaning.deleted
		hadLeftovers := s.leftovers
		if hadLeftovers && s.cleaning.strays > 0 {
			w.tellOfKept()
		}
		c.noteStrays(i, s.cleaning)
		s.leftovers = false
		s.unsearched = false
		s.cleaning = nil
		s.retry = c.world.Now()
		if err := c.writeMarker(i, c.epoch); err != nil {
			s.leftovers = hadLeftovers
			s.unsearched = !hadLeftovers
			s.retry = c.world.Now().Add(c.set.Interval)
			return
		}
		c.agreement.commitSweep()
		if c.isDurable() {
			c.publishStatus(i)
		}
		if deleted > 0 {
			c.log(i).Info("old copies of keys that have other servers now are deleted", "keys", deleted)
		}
	default:
		s.retry = c.world.Now().Add(w.spend(0))
	}
}

// tellOfKept adds to the outcome of a move that its sweep has kept keys.
func (w *sweeper) tellOfKept() {
	c := w.c
	c.lastMove.lost = "a server has lost keys, and their former servers keep them as strays: see ringmain rehome " + c.set.Pool
	c.set.Moves.Board.Update(func(s *move.Status) {
		if s.Switched() && c.lastMove.outcome == move.Done {
			s.Note = c.lastMove.lost
		}
	})
}

// cleanStep continues the deletion for cleaningTime. It returns true if all leftovers are deleted.
func (w *sweeper) cleanStep(i int) (done bool, err error) {
	c := w.c
	s := &c.servers[i]
	defer c.pin(i)()
	if s.cleaning == nil {
		if s.cleaning, err = w.beginCleaning(i); err != nil {
			return false, err
		}
	}
	for until := c.world.Now().Add(cleaningTime); len(s.cleaning.databases) > 0; {
		work, err := w.cleanSome(i, s.cleaning)
		if err != nil {
			return false, err
		}
		if c.set.Moves != nil && w.spend(work) > 0 || !c.world.Now().Before(until) {
			return false, nil
		}
	}
	if err := c.awaitReplicas(i); err != nil { // a failover would bring the leftovers back
		return false, err
	}
	runID, err := c.runID(i)
	if err == nil && runID != s.runID { // the server was restarted, perhaps with old data
		s.cleaning = nil
	}
	return err == nil && runID == s.runID, err
}

// beginCleaning closes old connections, so that no delayed command writes leftovers again. Then it finds the databases to
// clean.
func (w *sweeper) beginCleaning(i int) (*cleaning, error) {
	c := w.c
	if c.world.lists != nil {
		if err := c.world.CloseOlder(i); err != nil {
			return nil, err
		}
	}
	if c.set.Moves != nil {
		if err := c.closeCopiers(i); err != nil {
			return nil, err
		}
	}
	owner, err := c.owners.of(c.layout())
	if err != nil {
		return nil, err
	}
	asked := c.world.Now()
	databases, err := c.databases(i)
	progress := &cleaning{owner: owner, databases: databases, cursor: "0", strayHomes: map[int]bool{}}
	progress.roundTrip, progress.cost = c.world.Now().Sub(asked), move.ExamineCost+move.DeleteCost
	return progress, err
}

// cleanSome examines some keys, and deletes those that belong to other servers. work is for spend.
func (w *sweeper) cleanSome(i int, progress *cleaning) (work float64, err error) {
	c := w.c
	database := progress.databases[0]
	asked := c.world.Now()
	keys, cursor, err := c.scan(i, database, progress.cursor, w.batch(progress))
	if err != nil {
		return 0, err
	}
	progress.roundTrip = min(progress.roundTrip, c.world.Now().Sub(asked))
	examined := len(keys)
	keys = slices.DeleteFunc(keys, func(key string) bool { return move.Belongs(key, i, progress.owner) })
	if c.isDurable() {
		keys, err = w.sortOut(i, progress, keys)
		if err != nil {
			return 0, err
		}
	}
	if len(keys) > 0 {
		if err := c.eraser(i, database).Keys(erase.Leftover, keys...); err != nil {
			return 0, err
		}
		progress.deleted += len(keys)
	}
	if progress.cursor = cursor; cursor == "0" { // the database has been searched completely
		progress.databases = progress.databases[1:]
	}
	if c.set.Moves != nil && c.move == nil {
		c.set.Moves.Board.Update(func(s *move.Status) { s.Examined += int64(examined) })
	}
	progress.cost = move.ExamineCost + move.DeleteCost*float64(len(keys))/float64(max(1, examined))
	return float64(examined)*move.ExamineCost + float64(len(keys))*move.DeleteCost, nil
}

// spend counts the work of the sweep, and returns the pause that the rate demands.
func (w *sweeper) spend(work float64) time.Duration {
	c := w.c
	if c.set.Moves == nil {
		return cleaningPause
	}
	return c.set.Moves.Board.Spend(work, c.set.Moves.Clock(), c.agreement.terms().shortestWait)
}

// report keeps the Board active for as long as servers have leftovers, or have yet to leave.
func (w *sweeper) report() {
	c := w.c
	m := c.set.Moves
	if m == nil {
		return
	}
	if c.move == nil {
		c.settlePending()
	}
	leaves := func(s server) bool { return s.mustLeave() || s.Weight == 0 && s.needsSweep() }
	waits := w.checkUnsecured()
	switch sweeps := c.hasLeftovers() || slices.ContainsFunc(c.servers, leaves) || w.expectsGiver() || w.securesWithoutSweep(); {
	case sweeps && w.swept == nil:
		w.swept = newRequest(nil, false)
		if !m.Board.Status().Active() {
			m.Board.Begin(move.OnlySweep, m.Now())
			m.Board.Update(func(s *move.Status) { s.Phase = move.Sweeping })
			c.lastMove.outcome = move.Done
		}
	case sweeps && waits != nil && (errors.As(waits, new(state.Refusal)) || c.lastMove.outcome != move.Done || w.keepsOrdersWaiting()):
		// A fleet would not begin the operator's request while another one waits.
		w.swept.finish(waits)
		w.swept = newRequest(nil, false)
	case !sweeps:
		clear(w.unsecured)
		if s := m.Board.Status(); s.Active() {
			if i := slices.IndexFunc(c.servers, w.isUnswept); i >= 0 && s.Note == "" {
				s.Note = fmt.Sprintf("node %q is out, and loses its leftovers when it is back", c.servers[i].Name)
			}
			m.Board.Update(func(st *move.Status) { st.Phase, st.Note = c.lastMove.outcome, s.Note })
			if text := s.Change + s.Note; c.lastMove.outcome != move.Failed || text != w.logged {
				w.logged = text
				c.set.Log.Info("the move has ended", "pool", c.set.Pool, "change", s.Change, "outcome", c.lastMove.outcome, "copied", s.Copied, "forgotten", s.Forgotten, "note", s.Note)
			}
		}
		if w.swept != nil {
			w.swept.finish(nil)
			w.swept = nil
		}
	}
}

// isUnswept reports whether a server that stays in a durable pool has gone out with leftovers.
func (w *sweeper) isUnswept(s server) bool {
	return w.c.isDurable() && s.Weight > 0 && s.state != up && s.leftovers
}

// expectsGiver reports whether a move that has switched waits for such a server, which may only be restarting or failing over. It does
// not wait longer, because the operator's next requests may be needed to bring the server back.
func (w *sweeper) expectsGiver() bool {
	c := w.c
	isExpected := func(s server) bool { return w.isUnswept(s) && !s.unknownData && c.world.Now().Sub(s.since) < recovery }
	return w.swept != nil && c.lastMove.outcome == move.Done && slices.ContainsFunc(c.servers, isExpected)
}
