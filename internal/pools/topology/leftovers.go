package topology

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"ringmain/internal/pools/erase"
	"ringmain/internal/pools/move"
	"ringmain/resp"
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

// cleaning says how far the deletion of a server's leftovers has progressed.
type cleaning struct {
	owner     func(key []byte) int
	databases []int // the databases that remain to be cleaned
	cursor    string
	deleted   int // keys
}

// deleteLeftovers deletes the next part of a server's leftovers. When all leftovers are deleted, the list can change again.
func (c *Controller) deleteLeftovers(i int) {
	s := &c.servers[i]
	if !c.secure() {
		s.retry = c.world.Now().Add(securePause)
		return
	}
	done, err := c.cleanStep(i)
	switch {
	case err != nil:
		s.cleaning = nil
		c.log(i).Debug("keys that have other servers now are not deleted yet", "cause", err)
		if m := c.set.Moves; m != nil && isRefusal(err) {
			m.Board.Update(func(st *move.Status) { st.Note = fmt.Sprintf("node %q cannot be swept: %v", s.Name, err) })
		}
	case done:
		deleted := s.cleaning.deleted
		s.leftovers, s.cleaning, s.retry = false, nil, c.world.Now()
		if err := c.writeMarker(i, c.epoch); err != nil {
			s.leftovers, s.retry = true, c.world.Now().Add(c.set.Interval)
			return
		}
		c.agreement.commitSweep()
		if deleted > 0 {
			c.log(i).Info("old copies of keys that have other servers now are deleted", "keys", deleted)
		}
	default:
		s.retry = c.world.Now().Add(c.spend(0))
	}
}

// cleanStep continues the deletion for cleaningTime. It returns true if all leftovers are deleted.
func (c *Controller) cleanStep(i int) (done bool, err error) {
	s := &c.servers[i]
	if s.cleaning == nil {
		if s.cleaning, err = c.beginCleaning(i); err != nil {
			return false, err
		}
	}
	for until := c.world.Now().Add(cleaningTime); len(s.cleaning.databases) > 0; {
		work, err := c.cleanSome(i, s.cleaning)
		if err != nil {
			return false, err
		}
		if c.set.Moves != nil && c.spend(work) > 0 || !c.world.Now().Before(until) {
			return false, nil
		}
	}
	runID, err := c.runID(i)
	if err == nil && runID != s.runID { // the server was restarted, perhaps with old data
		s.cleaning = nil
	}
	return err == nil && runID == s.runID, err
}

// beginCleaning closes old connections, so that no delayed command writes leftovers again. Then it finds the databases to
// clean.
func (c *Controller) beginCleaning(i int) (*cleaning, error) {
	if lists, ok := c.world.(Lists); ok {
		if err := lists.CloseOlder(i); err != nil {
			return nil, err
		}
	}
	if c.set.Moves != nil {
		if err := c.closeCopiers(i); err != nil {
			return nil, err
		}
	}
	owner, err := c.set.Owner(c.layout())
	if err != nil {
		return nil, err
	}
	databases, err := c.databases(i)
	return &cleaning{owner: owner, databases: databases, cursor: "0"}, err
}

// databases returns the databases of a server that have keys, except for the refuge.
func (c *Controller) databases(i int) ([]int, error) {
	info, err := c.callString(i, homeDatabase, "INFO", "keyspace")
	numbers, _ := move.Info(info).Databases(c.set.Refuge)
	return numbers, err
}

// scan executes a SCAN for about count keys.
func (c *Controller) scan(i, database int, cursor string, count int) (next string, keys []string, err error) {
	reply, err := c.call(i, database, "SCAN", cursor, "COUNT", strconv.Itoa(count))
	if err != nil {
		return "", nil, err
	}
	next, keys, ok := parseScan(reply)
	if !ok {
		return "", nil, errReply
	}
	return next, keys, nil
}

// cleanSome examines some keys, and deletes those that belong to other servers. work is for spend.
func (c *Controller) cleanSome(i int, progress *cleaning) (work float64, err error) {
	database, count := progress.databases[0], scanCount
	if c.set.Moves != nil {
		count = c.set.Moves.Board.Batch()
	}
	cursor, keys, err := c.scan(i, database, progress.cursor, count)
	if err != nil {
		return 0, err
	}
	examined := len(keys)
	keys = slices.DeleteFunc(keys, func(key string) bool { return move.Belongs(key, i, progress.owner) })
	if len(keys) > 0 {
		if err := c.eraser(i, database).Keys(erase.Leftover, keys...); err != nil {
			return 0, err
		}
		progress.deleted += len(keys)
	}
	if progress.cursor = cursor; cursor == "0" { // the database has been searched completely
		progress.databases = progress.databases[1:]
	}
	if c.set.Moves != nil && !c.changing {
		c.set.Moves.Board.Update(func(s *move.Status) { s.Examined += int64(examined) })
	}
	return float64(examined)*move.ExamineCost + float64(len(keys))*move.DeleteCost, nil
}

// spend counts the work of the sweep, and returns the pause that the rate demands.
func (c *Controller) spend(work float64) time.Duration {
	if c.set.Moves == nil {
		return cleaningPause
	}
	return c.set.Moves.Board.Spend(work, c.set.Moves.Clock(), c.agreement.terms().shortestWait)
}

// reportSweep keeps the Board active for as long as servers have leftovers, or have yet to leave.
func (c *Controller) reportSweep() {
	m := c.set.Moves
	if m == nil {
		return
	}
	switch sweeps := c.hasLeftovers() || slices.ContainsFunc(c.servers, func(s server) bool { return s.mustLeave() }); {
	case sweeps && c.swept == nil:
		c.swept = newRequest(nil, false)
		if !m.Board.Status().Active() {
			m.Board.Begin(move.OnlySweep, m.Now())
			m.Board.Update(func(s *move.Status) { s.Phase = move.Sweeping })
			c.outcome = move.Done
		}
	case sweeps && errors.As(c.checkUnsecured(), new(Refusal)): // a fleet would not begin the operator's request while another one waits
		c.swept.finish(c.checkUnsecured())
		c.swept = newRequest(nil, false)
	case !sweeps:
		clear(c.unsecured)
		if s := m.Board.Status(); s.Active() {
			m.Board.Update(func(s *move.Status) { s.Phase = c.outcome })
			if text := s.Change + s.Note; c.outcome != move.Failed || text != c.logged {
				c.logged = text
				c.set.Log.Info("the move has ended", "pool", c.set.Pool, "change", s.Change, "outcome", c.outcome, "copied", s.Copied, "forgotten", s.Forgotten, "note", s.Note)
			}
		}
		if c.swept != nil {
			c.swept.finish(nil)
			c.swept = nil
		}
	}
}

// parseScan parses the reply to SCAN. ok is false if the reply is invalid.
func parseScan(reply []byte) (cursor string, keys []string, ok bool) {
	n, rest, ok := resp.Array(reply)
	if !ok || n != 2 {
		return "", nil, false
	}
	first, rest, err := resp.Element(rest)
	if err != nil {
		return "", nil, false
	}
	next, ok := resp.Bulk(first)
	n, rest, isArray := resp.Array(rest)
	if !ok || !isArray {
		return "", nil, false
	}
	for range n {
		var element []byte
		if element, rest, err = resp.Element(rest); err != nil {
			return "", nil, false
		}
		key, ok := resp.Bulk(element)
		if !ok {
			return "", nil, false
		}
		keys = append(keys, string(key))
	}
	return string(next), keys, true
}
