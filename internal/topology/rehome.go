package topology

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"ringmain/internal/move"
	"ringmain/internal/peers"
	"ringmain/internal/remote/erase"
	"ringmain/internal/serverinfo"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// rehome brings the strays home, in rounds: package move copies some, their homes secure them, and then their sources lose them. So a
// kill at any moment leaves at most equal copies, which the next run deletes.
func (e *errand) rehome(outside []source) (*move.Strays, error) {
	c := e.c
	if e.order.sendsHome() {
		_ = c.storePending() // the strays that arrive do not depend on it
	}
	job, sources := e.homeJob(outside)
	passes := c.passes(sources)
	var plain []move.Source
	for _, s := range sources {
		plain = append(plain, s.Source)
	}
	if !e.order.Preview {
		for _, i := range c.inUse() {
			if err := e.removeStaged(i); err != nil {
				return nil, err
			}
		}
	}
	copier, err := c.openCopier(job)
	if err != nil {
		return nil, err
	}
	homing := copier.Homing(plain, passes, e.order.Preview)
	err = e.makeRounds(homing)
	c.closeCopier(copier)
	if err != nil && !e.order.Preview {
		for _, i := range c.inUse() {
			_ = e.removeStaged(i) // these keys also expire
		}
	}
	found := homing.Report()
	found.Unsearched = e.unsearched()
	if err == nil && e.order.sendsHome() {
		c.releaseStrays(found.Homes)
		c.sweeper.pending = pendingAfter(found)
		err = c.storePending()
	}
	return found, err
}

// homeJob returns the job for the copier, and the sources. The servers from outside follow the slots.
func (e *errand) homeJob(outside []source) (move.Job, []source) {
	c := e.c
	layout := c.layout()
	job := move.Job{From: func([]byte) int { return -1 }, To: e.owner, Lossless: true, Restores: e.order.Files != nil}
	var sources []source
	for i := range c.servers {
		s := &c.servers[i]
		inUse := s.state == up
		gives := inUse && e.order.Files == nil
		job.Servers = append(job.Servers, move.Server{
			Name: s.Name, RunID: s.runID, Gives: gives, Takes: inUse && layout.HasKeys(i), Out: !inUse,
			Way: move.Way{Address: s.Address, Name: peers.CopierName(c.set.Incarnation)},
		})
		job.Servers[i].Traits, job.Servers[i].Replicas = c.copyTraits(i)
		if gives {
			spared := layout.HasKeys(i) && slices.Contains(e.order.Spare, s.Name)
			sources = append(sources, source{Source: move.Source{Server: i, Spared: spared}, origin: s.origin})
		}
	}
	for _, s := range outside {
		s.Server = len(job.Servers)
		sources = append(sources, s)
		job.Servers = append(job.Servers, s.outside)
	}
	return job, sources
}

// removeStaged closes the connections of earlier copiers to a server, and deletes their incomplete copies.
func (e *errand) removeStaged(i int) error {
	c := e.c
	if err := c.closeCopiers(i); err != nil {
		return c.aboutNode(i, err)
	}
	databases, err := c.databases(i)
	for _, database := range databases {
		if err == nil {
			err = c.eraser(i, database).Own(move.StagedKeys()...)
		}
	}
	return c.aboutNode(i, err)
}

func (e *errand) makeRounds(homing *move.Homing) error {
	c := e.c
	if c.states() != e.states {
		return errStatesChanged
	}
	// As in a move, this also proves that the copier's connections had their names while this coordinator had the role.
	evicted, err := e.evictions(c.inUse())
	if err != nil {
		return err
	}
	for {
		homing.BeginRound()
		if err := e.await(func() bool { return homing.Round() != nil }); err != nil {
			return err
		}
		round := homing.Round()
		err := e.secure(round.Homes)
		if err == nil {
			err = e.checkEvictions(round.Homes, evicted)
		}
		if err == nil && len(round.Arrived) > 0 {
			err = c.confirmMarkers(c.inUse())
		}
		if err == nil {
			err = e.eraseArrived(round.Arrived)
		}
		switch {
		case err != nil || round.Err != nil:
			return cmp.Or(round.Err, err)
		case round.Last:
			return nil
		case c.set.Moves.Board.Cancelled():
			return ErrCancelled
		}
	}
}

// secure waits until the replicas and the disks of some servers have all that these servers have now.
func (e *errand) secure(homes []int) error {
	c := e.c
	securing := map[int]*Securing{}
	for _, i := range homes {
		securing[i] = &Securing{RunID: c.servers[i].runID, Log: c.log(i)}
	}
	var failed error
	var due time.Time
	err := e.await(func() bool {
		if c.world.Now().Before(due) {
			return false
		}
		due = c.world.Now().Add(securePause)
		var awaited state.Condition
		for _, i := range homes {
			if securing[i] == nil {
				continue
			}
			waits, err := c.stepSecuring(i, securing[i])
			switch {
			case errors.Is(err, ErrRestarted):
				failed = c.aboutNode(i, err)
				return true
			case err != nil:
				awaited = state.Condition{Code: state.SecuringFails, Node: c.servers[i].Name, Detail: err.Error()}
			case !waits.IsZero():
				awaited = waits
				awaited.Node = c.servers[i].Name
			default:
				delete(securing, i)
			}
		}
		note := advice.RehomeWaits(awaited)
		if e.order.Files != nil {
			note = advice.RestoreWaits(awaited)
		}
		c.set.Moves.Board.Update(func(s *move.Status) { s.Note, s.Condition = note, awaited })
		if len(securing) > 0 && e.order.Files == nil { // a restore would have to begin again
			e.move.admitStops()
		}
		return len(securing) == 0
	})
	return cmp.Or(err, failed)
}

// evictions returns how many keys some servers have evicted, by slot.
func (e *errand) evictions(slots []int) (map[int]int64, error) {
	counts := map[int]int64{}
	for _, i := range slots {
		info, err := e.c.callString(i, homeDatabase, "INFO", "stats")
		if err != nil {
			return nil, e.c.aboutNode(i, err)
		}
		counts[i] = serverinfo.Info(info).Number("evicted_keys")
	}
	return counts, nil
}

// checkEvictions returns an error if a home may have evicted a key that has arrived. before is a result of evictions.
func (e *errand) checkEvictions(homes []int, before map[int]int64) error {
	now, err := e.evictions(homes)
	if err != nil {
		return err
	}
	for _, i := range homes {
		if now[i] != before[i] {
			return move.Impossible("node %q is full, and evicts keys: raise its maxmemory", e.c.servers[i].Name)
		}
	}
	return nil
}

// eraseArrived deletes the strays that are safe at home.
func (e *errand) eraseArrived(arrived []move.Arrived) error {
	return e.inSteps(func() (work float64, done bool, err error) {
		if len(arrived) == 0 {
			return 0, true, nil
		}
		next := arrived[0]
		arrived = arrived[1:]
		return float64(len(next.Keys)) * move.DeleteCost, false, e.erase(erase.Rehomed, next.Server, next.Database, next.Keys)
	})
}
