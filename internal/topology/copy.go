package topology

import (
	"cmp"
	"errors"
	"slices"
	"strconv"

	"ringmain/internal/move"
	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/wording"
)

// keepKeys brings the next layout into force with its keys. If it returns errForgets, nothing has changed, and a cache can go on
// without them.
func (a *attempt) keepKeys() error {
	c := a.c
	c.lastMove.forgot = false
	if err := a.awaitCopies(); err != nil {
		return err
	}
	a.states = c.states()
	job, err := a.job()
	if err == nil {
		err = a.survey(job)
	}
	if !c.isDurable() && errors.Is(err, move.ErrDenied) {
		return a.forget(err)
	}
	if err == nil {
		err = a.sweepTakers(job)
	}
	if err != nil {
		return err
	}
	defer a.endCopies()
	if err := a.beginCopies(job); err != nil {
		return err
	}
	if a.copier, err = c.openCopier(job); err != nil {
		return err
	}
	defer c.closeCopier(a.copier)
	if err := a.checkStates(); err != nil {
		return err
	}
	// The next coordinator closes the copier's connections, but only those that had their names while this one had the role.
	if _, err := c.runID(max(0, slices.IndexFunc(c.servers, func(s server) bool { return s.state == up }))); err != nil {
		return err
	}
	a.copier.Start()
	if err = a.awaitSave(); err == nil {
		err = a.switchOver()
	}
	if errors.Is(err, move.ErrStrays) { // the next attempt finds them counted
		for i, j := range job.Servers {
			c.servers[i].unsearched = c.servers[i].unsearched || j.Gives && !j.Takes
		}
	}
	if !c.isDurable() && errors.Is(err, move.ErrDenied) {
		a.move.denied = err // the next attempt forgets, after the sweep
		return errors.New(err.Error())
	}
	return err
}

// openCopier connects to the servers of a job, between two turns. After an error, there is nothing to close.
func (c *Controller) openCopier(job move.Job) (copier *move.Copier, err error) {
	if stops := c.aside(func() { copier, err = c.set.Moves.Open(job) }); stops != nil && err == nil {
		c.closeCopier(copier)
		return nil, stops
	}
	return copier, err
}

func (c *Controller) closeCopier(copier *move.Copier) { c.mon.Unlocked(copier.Close) }

// withCopier calls f with a copier for a job, between two turns. f must only read from the servers.
func (c *Controller) withCopier(job move.Job, f func(*move.Copier) error) (err error) {
	stops := c.aside(func() {
		var copier *move.Copier
		if copier, err = c.set.Moves.Open(job); err == nil {
			defer copier.Close()
			err = f(copier)
		}
	})
	return cmp.Or(stops, err)
}

// job returns the job for the copier. The new servers must have joined.
func (a *attempt) job() (move.Job, error) {
	c := a.c
	job, err := JobBetween(c.layout(), a.next, c.owners.of, a.move.takesAll)
	job.Refuges = c.refuges().List()
	job.Lossless = c.isDurable()
	for i := range job.Servers {
		j := &job.Servers[i]
		j.RunID = c.servers[i].runID
		if c.servers[i].node != nil { // it may have another primary than when the change was planned
			j.Way.Address = c.servers[i].Address
			j.Traits, j.Replicas = c.copyTraits(i)
		}
		j.Way.Name = peers.CopierName(c.set.Incarnation)
		if c.servers[i].state != up {
			j.Gives = false
			j.Takes = false
			j.Out = true
		}
	}
	return job, err
}

// JobBetween returns the job for a change between two layouts with the same slots. Of each Way, it only sets the address. owner
// is as Settings.Owner. Unless takesAll is set, a sample of keys decides which servers take some.
func JobBetween(from, to state.Layout, owner func(state.Layout) (func(key []byte) int, error), takesAll bool) (job move.Job, err error) {
	if job.From, err = owner(from); err != nil {
		return job, err
	}
	if job.To, err = owner(to); err != nil {
		return job, err
	}
	job.Servers = make([]move.Server, max(len(from.Servers), len(to.Servers)))
	const sampleKeys = 20_000
	prefixes := slices.Concat([]string{""}, from.Spread.Prefixes(), to.Spread.Prefixes())
	for i, key := 0, []byte(nil); i < min(sampleKeys, 500*len(job.Servers)*len(prefixes)); i++ {
		key = append(key[:0], prefixes[i%len(prefixes)]...)
		if key = strconv.AppendInt(key, int64(i), 36); job.From(key) != job.To(key) {
			job.Servers[job.To(key)].Takes = true
		}
	}
	// If all names keep their shares, a server only loses keys if it loses all.
	allGive := !slices.EqualFunc(from.WithKeys(), to.WithKeys(), func(a, b state.Listed) bool { return a.Name == b.Name && a.Weight == b.Weight }) ||
		from.WithDatabases(to.Databases).Hashing != to.Hashing || from.AnchorName() != to.AnchorName() ||
		slices.ContainsFunc(from.Vacated, to.HasKeys) || len(from.Vacated) > 0 && !slices.Equal(from.Servers, to.Servers)
	for i := range job.Servers {
		s := &job.Servers[i]
		switch {
		case to.HasKeys(i):
			s.Name, s.Way.Address, s.Joins = to.Servers[i].Name, to.Servers[i].Address, !from.HasKeys(i)
			s.Takes, s.Gives = s.Takes || s.Joins || takesAll, !s.Joins && (allGive || from.Servers[i].Name != s.Name)
		case from.HasKeys(i):
			s.Name, s.Way.Address, s.Gives = from.Servers[i].Name, from.Servers[i].Address, true
		}
	}
	return job, nil
}

// survey returns an error if the move cannot succeed, and publishes its size.
func (a *attempt) survey(job move.Job) error {
	c := a.c
	if denied := a.move.denied; denied != nil {
		a.move.denied = nil
		return denied
	}
	if err := a.move.await(c.agreement.othersAreBack); err != nil {
		return err
	}
	if err := c.agreement.checkAlone(); err != nil {
		return err
	}
	var e move.Estimate
	err := c.withCopier(job, func(copier *move.Copier) (err error) {
		e, err = copier.Survey()
		return err
	})
	if err == nil && job.Lossless {
		err = e.Full
	}
	if err == nil {
		c.set.Log.Info("keys begin to move", "pool", c.set.Pool, "keys", e.Keys, "size", wording.Size(e.Bytes))
		c.set.Moves.Board.Update(func(s *move.Status) { s.Total, s.Shifts = e.Stored, e.Shifts })
	}
	return err
}

// forget says why a cache cannot keep its keys.
func (a *attempt) forget(cause error) error {
	c := a.c
	c.lastMove.forgot = true
	c.set.Log.Warn("the keys that move are forgotten", "pool", c.set.Pool, "cause", cause)
	c.set.Moves.Board.Update(func(s *move.Status) { s.Note = "the keys that move are forgotten, because " + cause.Error() })
	return errForgets
}

var errStatesChanged = errors.New("a server has failed or returned")

// checkStates returns an error unless the servers are used as they were when the copy was planned.
func (a *attempt) checkStates() error {
	c := a.c
	switch {
	case c.ended != "":
		return state.Refused("no key moves, because " + c.ended + "; correct this, then restart Ringmain")
	case c.states() != a.states:
		return errStatesChanged
	}
	return nil
}

// sweepTakers deletes all keys on the takers that belong elsewhere. A script can have written one, which the move would make visible.
// In a durable pool, it only searches for them. The copier does that on the givers.
func (a *attempt) sweepTakers(job move.Job) error {
	c := a.c
	for i, j := range job.Servers {
		if s := &c.servers[i]; j.Takes {
			s.leftovers = s.leftovers || !c.isDurable()
			s.unsearched = c.isDurable() && !s.leftovers // the sweep of proven leftovers also counts
			s.retry = c.world.Now()
		}
	}
	if err := a.move.awaitSweep(); err != nil {
		return err
	}
	return cmp.Or(a.checkStates(), c.checkStrays(a.next))
}

// beginCopies records on the servers and in the plan that the takers get copies.
func (a *attempt) beginCopies(job move.Job) error {
	c := a.c
	for i, j := range job.Servers {
		if s := &c.servers[i]; j.Takes {
			s.leftovers, s.receives = true, true
		}
	}
	c.nameMove()
	c.epoch++
	a.move.phase = state.Copying
	if err := c.markOthers(-1, c.epoch); err != nil {
		return err
	}
	if err := c.awaitAllReplicas(); err != nil { // after a failover, a marker without the move's name would turn the copies into strays
		return err
	}
	c.serve()
	c.set.Moves.Board.Update(func(s *move.Status) { s.Phase, s.Examined = move.Copying, 0 })
	return nil
}

// endCopies lets the sweep delete the copies of a move that has not switched.
func (a *attempt) endCopies() {
	c := a.c
	for i := range c.servers {
		if s := &c.servers[i]; s.receives {
			s.receives, s.copied, s.retry = false, "", c.world.Now()
		}
	}
	if a.move.phase != state.Settled {
		a.move.phase = state.Settled
		c.epoch++
		c.serve()
	}
}
