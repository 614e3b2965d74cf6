package topology

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/pools/move"
)

// This file makes keys move with a change of the layout. Package move copies them, and its DESIGN.md has the protocol.

// Moves is what a Controller needs to keep keys. Its functions are called on Run's goroutine.
type Moves struct {
	Board *move.Board
	// Open is move.Open. It completes the Way to each server, of which only the address and the name are set.
	Open func(move.Job) (*move.Copier, error)
	// Clock returns the time for Board.Spend, and Now the time of day, which the World of a fleet does not know.
	Clock func() time.Duration
	Now   func() time.Time
	// Forgets reports whether a cache has chosen not to copy keys.
	Forgets func() bool
	// MaxPause returns how long a Seal may take.
	MaxPause func() time.Duration
}

// ErrCancelled is the error for a change that an operator has cancelled.
var ErrCancelled = refusal("the move was cancelled, and all keys are where they were")

const (
	// maxAttempts limits how often a move begins.
	maxAttempts = 5
	// recovery is how long an interrupted move waits for the servers that have failed.
	recovery = 10 * time.Second
	// poll is how often a waiting move looks at its copier.
	poll = 10 * time.Millisecond
	// CopierSuffix ends the names of the copier's connections.
	CopierSuffix = "-copier"
)

// change is a planned change of the layout.
type change struct {
	// next has the servers that join in the slots joins, and empty slots where servers leave.
	next  Layout
	joins []int
	// replaced is the slot of the server whose data the only joining one may have, or -1.
	replaced int
	// drains is set if the change is pointless unless it keeps the keys.
	drains bool
	// takesAll is set once a key has moved to a server for which the sample had none.
	takesAll bool
}

// errForgets is the error for a drain that cannot keep the keys.
var errForgets = refusal("the keys cannot be copied")

// carryOut makes a change, and begins again if it is interrupted. what names it for operators. plan returns the change from the present
// layout. intent is as in Declaration.
func (c *Controller) carryOut(what string, intent *ListChange, plan func() (*change, error)) error {
	var ch *change
	_, err := plan() // so that a change that is refused has no effect
	if err != nil {
		return err
	}
	c.changing = true
	defer func() { c.changing = false }()
	m := c.set.Moves
	if m == nil || m.Forgets() {
		c.removeFormer()
		if ch, err = plan(); err != nil {
			return err
		}
		return c.attempt(ch, false)
	}
	m.Board.Begin(what, m.Now())
	c.intent, c.began, c.lost = intent, true, ""
	for attempts, takesAll := 1, false; ; attempts++ {
		answering := c.countUp()
		if err = c.awaitSweep(); err == nil {
			c.removeFormer()
			if ch, err = plan(); err == nil {
				ch.takesAll = takesAll
				err = c.attempt(ch, true)
			}
		}
		if takesAll = takesAll || errors.Is(err, move.ErrUnexpected); err == nil || !isPassing(err) || attempts == maxAttempts {
			break
		}
		c.set.Log.Warn("the move begins again", "pool", c.set.Pool, "change", what, "cause", err)
		m.Board.Update(func(s *move.Status) { s.Phase, s.Note = move.Preparing, "it has begun again: "+err.Error() })
		began := c.world.Now()
		if err = c.tendUntil(func() bool {
			waited := c.world.Now().Sub(began)
			return waited > min(c.set.Interval, time.Second) && c.countUp() >= answering || waited > recovery
		}); err != nil {
			break
		}
	}
	c.conclude(err)
	return err
}

// isPassing reports whether another attempt can succeed although nobody does anything.
func isPassing(err error) bool {
	return !errors.As(err, new(Refusal)) && !errors.As(err, new(unfinished)) && !errors.Is(err, ErrStopping) && !errors.Is(err, move.ErrImpossible) &&
		!errors.Is(err, move.ErrDenied)
}

// unfinished is the error for a change that has left work for an operator.
type unfinished struct{ error }

// countInUse returns the number of servers that are in use and have keys.
func (c *Controller) countInUse() int { return c.count() - c.countOut() }

// countUp returns the number of servers with a weight that are up, even if they are vacated.
func (c *Controller) countUp() (n int) {
	for i := range c.servers {
		if s := &c.servers[i]; s.Weight > 0 && s.state == up {
			n++
		}
	}
	return n
}

// conclude ends a move. The sweep goes on, and reportSweep publishes the outcome afterwards.
func (c *Controller) conclude(err error) {
	if c.intent != nil {
		c.intent = nil
		if !errors.Is(err, ErrStopping) {
			c.agreement.commitRequests()
		}
	}
	c.outcome, c.changing = move.Done, false
	switch {
	case errors.Is(err, ErrCancelled):
		c.outcome = move.Cancelled
	case err != nil && !errors.Is(err, errForgets) && !errors.As(err, new(unfinished)):
		c.outcome = move.Failed
	}
	c.set.Moves.Board.Update(func(s *move.Status) {
		if c.outcome == move.Failed {
			s.Note = err.Error()
		} else if s.Forgotten == 0 && !c.forgot {
			s.Note = c.lost
		}
		s.Phase, s.Examined = move.Sweeping, 0
	})
	c.reportSweep()
}

// tendUntil looks after the servers until a condition holds. Requests wait meanwhile.
func (c *Controller) tendUntil(done func() bool) error {
	for {
		switch c.step(); {
		case c.left || c.agreement.lost():
			return ErrStopping
		case c.set.Moves.Board.Cancelled():
			return ErrCancelled
		case done():
			return nil
		}
		at := c.next()
		if soon := c.world.Now().Add(poll); soon.Before(at) {
			at = soon
		}
		if !c.world.Wait(at) {
			return ErrStopping
		}
	}
}

// awaitSweep waits until no server in use has leftovers. It gives up if the sweep waits for a server that is out, because only a
// request, which waits meanwhile, may bring that server back.
func (c *Controller) awaitSweep() error {
	var out error
	err := c.tendUntil(func() bool {
		if !c.hasLeftovers() {
			return true
		}
		out = c.checkUnsecured()
		return out != nil
	})
	return cmp.Or(err, out)
}

func (c *Controller) hasLeftovers() bool {
	return slices.ContainsFunc(c.servers, func(s server) bool { return s.state == up && s.leftovers })
}

// keepKeys brings the next layout into force with its keys. If it returns errForgets, nothing has changed, and a cache can go on
// without them.
func (c *Controller) keepKeys(lists Lists, ch *change) error {
	c.forgot = false
	states := c.states()
	job, err := c.jobFor(ch)
	if err == nil {
		err = c.survey(job)
	}
	if !c.isDurable() && (errors.Is(err, move.ErrDenied) || errors.Is(err, errEarlierRelease)) {
		return c.forget(err)
	}
	if err == nil {
		err = c.sweepTakers(job, states)
	}
	if err != nil {
		return err
	}
	defer c.endCopies()
	if err := c.beginCopies(job); err != nil {
		return err
	}
	copier, err := c.set.Moves.Open(job)
	if err != nil {
		return err
	}
	defer copier.Close()
	// The next coordinator closes the copier's connections, but only those that had their names while this one had the role.
	if _, err := c.runID(max(0, slices.IndexFunc(c.servers, func(s server) bool { return s.state == up }))); err != nil {
		return err
	}
	copier.Start()
	if err = c.switchOver(lists, ch, copier, states); !c.isDurable() && errors.Is(err, move.ErrDenied) {
		c.denied = err // the next attempt forgets, after the sweep
		return errors.New(err.Error())
	}
	return err
}

var errEarlierRelease = errors.New("a proxy of an earlier release is connected: upgrade all proxies")

// forget says why a cache cannot keep its keys.
func (c *Controller) forget(cause error) error {
	c.forgot = true
	c.set.Log.Warn("the keys that move are forgotten", "pool", c.set.Pool, "cause", cause)
	c.set.Moves.Board.Update(func(s *move.Status) { s.Note = "the keys that move are forgotten, because " + cause.Error() })
	return errForgets
}

// states returns a text that changes whenever a server fails, returns or restarts.
func (c *Controller) states() string {
	var b strings.Builder
	for i := range c.servers {
		s := &c.servers[i]
		fmt.Fprint(&b, s.state == up, s.runID, s.since.UnixNano(), " ")
	}
	return b.String()
}

// checkStates returns an error unless the servers are used as they were when states returned before.
func (c *Controller) checkStates(before string) error {
	switch {
	case c.ended != "":
		return refusal("no key moves, because " + c.ended + "; correct this, then restart Ringmain")
	case c.states() != before:
		return errors.New("a server has failed or returned")
	}
	return nil
}

// jobFor returns the job for a change whose servers have joined.
func (c *Controller) jobFor(ch *change) (move.Job, error) {
	job, err := JobBetween(c.layout(), ch.next, c.set.Owner, ch.takesAll)
	job.Refuge, job.Lossless = c.set.Refuge, c.isDurable()
	for i := range job.Servers {
		j, s := &job.Servers[i], &c.servers[i]
		j.RunID, j.Way.Name = s.runID, NamePrefix+c.set.Incarnation+CopierSuffix
		if s.state != up {
			j.Gives, j.Takes, j.Out = false, false, true
		}
	}
	return job, err
}

// JobBetween returns the job for a change between two layouts with the same slots. Of each Way, it only sets the address. owner
// is as Settings.Owner. Unless takesAll is set, a sample of keys decides which servers take some.
func JobBetween(from, to Layout, owner func(Layout) (func(key []byte) int, error), takesAll bool) (job move.Job, err error) {
	if job.From, err = owner(from); err != nil {
		return job, err
	}
	if job.To, err = owner(to); err != nil {
		return job, err
	}
	job.Servers = make([]move.Server, max(len(from.Servers), len(to.Servers)))
	const sampleKeys = 20_000
	for i, key := 0, []byte(nil); i < min(sampleKeys, 500*len(job.Servers)); i++ {
		if key = strconv.AppendInt(key[:0], int64(i), 36); job.From(key) != job.To(key) {
			job.Servers[job.To(key)].Takes = true
		}
	}
	// If all names keep their shares, a server only loses keys if it loses all.
	allGive := !slices.EqualFunc(from.WithKeys(), to.WithKeys(), func(a, b Listed) bool { return a.Name == b.Name && a.Weight == b.Weight }) ||
		from.Hashing != to.Hashing || slices.ContainsFunc(from.Vacated, to.hasKeys) || len(from.Vacated) > 0 && !slices.Equal(from.Servers, to.Servers)
	for i := range job.Servers {
		s := &job.Servers[i]
		switch {
		case to.hasKeys(i):
			s.Name, s.Way.Address, s.Joins = to.Servers[i].Name, to.Servers[i].Address, !from.hasKeys(i)
			s.Takes, s.Gives = s.Takes || s.Joins || takesAll, !s.Joins && (allGive || from.Servers[i].Name != s.Name)
		case from.hasKeys(i):
			s.Name, s.Way.Address, s.Gives = from.Servers[i].Name, from.Servers[i].Address, true
		}
	}
	return job, nil
}

// survey returns an error if the move cannot succeed, and publishes its size.
func (c *Controller) survey(job move.Job) error {
	if denied := c.denied; denied != nil {
		c.denied = nil
		return denied
	}
	if err := c.agreement.mayCopy(); err != nil {
		return err
	}
	if err := c.tendUntil(c.agreement.othersAreBack); err != nil {
		return err
	}
	if err := c.agreement.checkAlone(); err != nil {
		return err
	}
	copier, err := c.set.Moves.Open(job)
	if err != nil {
		return err
	}
	defer copier.Close()
	e, err := copier.Survey()
	if err == nil && job.Lossless {
		err = e.Full
	}
	if err == nil {
		c.set.Log.Info("keys begin to move", "pool", c.set.Pool, "keys", e.Keys, "size", move.Size(e.Bytes))
		c.set.Moves.Board.Update(func(s *move.Status) { s.Total, s.Shifts = e.Stored, e.Shifts })
	}
	return err
}

// sweepTakers deletes all keys on the takers that belong elsewhere. A script can have written one, which the move would make visible.
func (c *Controller) sweepTakers(job move.Job, states string) error {
	for i, j := range job.Servers {
		if s := &c.servers[i]; j.Takes {
			s.leftovers, s.retry = true, c.world.Now()
		}
	}
	return cmp.Or(c.awaitSweep(), c.checkStates(states))
}

// beginCopies records on the servers and in the plan that the takers get copies.
func (c *Controller) beginCopies(job move.Job) error {
	for i, j := range job.Servers {
		if s := &c.servers[i]; j.Takes {
			s.leftovers, s.receives = true, true
		}
	}
	c.epoch++
	c.phase = copying
	if err := c.markOthers(-1, c.epoch); err != nil {
		return err
	}
	c.serve()
	c.set.Moves.Board.Update(func(s *move.Status) { s.Phase, s.Examined = move.Copying, 0 })
	return nil
}

// endCopies lets the sweep delete the copies of a move that has not switched.
func (c *Controller) endCopies() {
	for i := range c.servers {
		if s := &c.servers[i]; s.receives {
			s.receives, s.retry = false, c.world.Now()
		}
	}
	if c.phase != settled {
		c.phase = settled
		c.epoch++
		c.serve()
	}
}

// switchOver waits for the copier, and switches to the next layout as soon as the last changes can be copied in time.
func (c *Controller) switchOver(lists Lists, ch *change, copier *move.Copier, states string) error {
	terms := c.agreement.terms()
	for seals, due := 1, c.world.Now(); ; seals++ {
		err := c.tendUntil(func() bool {
			s := copier.State()
			return c.checkStates(states) != nil || s.Err != nil || s.Ready && !c.world.Now().Before(due) && !c.agreement.findsBusy()
		})
		if err = cmp.Or(err, c.checkStates(states), copier.State().Err); err != nil {
			return err
		}
		c.set.Moves.Board.Update(func(s *move.Status) { s.Phase = move.Switching })
		if err = c.giveKeys(lists, ch, copier); !errors.Is(err, move.ErrSlow) {
			return err
		}
		if seals == terms.maxSeals {
			return copier.TooSlow(c.set.Moves.MaxPause())
		}
		c.set.Moves.Board.Update(func(s *move.Status) { s.Note = "the switch takes too long, because " + copier.State().Burden })
		due = c.world.Now().Add(terms.sealPause)
	}
}

// seal completes the copies. No proxy sends commands on moving keys any more. giving has the slots that had keys.
func (c *Controller) seal(lists Lists, copier *move.Copier, giving []int) error {
	for _, i := range giving {
		if err := lists.CloseOlder(i); err != nil {
			return fmt.Errorf("node %q: %w", c.servers[i].Name, err)
		}
	}
	return cmp.Or(c.agreement.checkAlone(), copier.Seal(c.set.Moves.MaxPause()))
}

// closeCopiers makes a server close the connections of all copiers, so that no copy arrives after the sweep.
func (c *Controller) closeCopiers(i int) error {
	conns, err := c.foreignConns(i, allDatabases)
	for _, conn := range conns {
		if strings.HasSuffix(conn.name, CopierSuffix) && err == nil {
			_, err = c.callInteger(i, homeDatabase, "CLIENT", "KILL", "ID", conn.id)
		}
	}
	return err
}

// moveRequest is request for a change that can move keys. It also waits for the sweep after such a move.
func (c *Controller) moveRequest(ctx context.Context, wake func(), f func(*Controller) error) error {
	var swept *request
	r := newRequest(func(c *Controller) error {
		c.began, c.forgot = false, false
		err := f(c)
		if c.reportSweep(); c.set.Moves != nil && !c.set.Moves.Forgets() && !c.forgot && (c.began || err == nil) {
			swept = c.swept
		}
		return err
	}, false)
	err := c.await(ctx, wake, r)
	select {
	case <-r.done:
	default:
		return err
	}
	switch {
	case swept == nil:
		return err
	case c.awaitClosed(ctx, swept.done):
		return cmp.Or(err, swept.err)
	}
	return cmp.Or(err, ctx.Err())
}
