package rerouting

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/move"
	"ringmain/internal/pace"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
	"ringmain/internal/topology"
)

// pursuit is how far a sole proxy has got on the way to the layout in its configuration.
type pursuit struct {
	again chan struct{} // makes pursue begin the attempt

	mu      sync.Mutex
	file    state.Layout // in the configuration
	attempt *attempt     // the one that runs or is due, or nil
	trouble error        // the result of the latest one
	stopped bool
}

// attempt is a call of topology.Controller.Reach.
type attempt struct {
	file     state.Layout
	abandons bool
	cancel   context.CancelCauseFunc // nil until it runs
	done     chan struct{}           // closed when err is set
	err      error
}

func (a *attempt) finish(err error) {
	a.err = err
	close(a.done)
}

// The pause before another attempt doubles from firstRetry to lastRetry.
const firstRetry, lastRetry = 2 * time.Second, 30 * time.Second

// due returns the attempt that runs, or else makes one.
func (p *pursuit) due(abandons bool) *attempt {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.dueLocked(abandons)
}

func (p *pursuit) dueLocked(abandons bool) *attempt {
	if p.attempt == nil {
		p.attempt = &attempt{file: p.file, abandons: abandons, done: make(chan struct{})}
	}
	return p.attempt
}

// begin returns the attempt that is due. cancel ends it if the file changes.
func (p *pursuit) begin(cancel context.CancelCauseFunc) *attempt {
	p.mu.Lock()
	defer p.mu.Unlock()
	a := p.dueLocked(false)
	a.cancel = cancel
	return a
}

// end ends an attempt, unless it was superseded, and reports whether the previous one had another result.
func (p *pursuit) end(a *attempt, err error) (differs bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.attempt != a {
		return false
	}
	differs = fmt.Sprint(err) != fmt.Sprint(p.trouble)
	p.attempt = nil
	p.trouble = err
	a.finish(err)
	select {
	case <-p.again:
	default:
	}
	return differs
}

// aim supersedes the present attempt by one for another file.
func (p *pursuit) aim(file state.Layout) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stopped {
		return
	}
	if a := p.attempt; a != nil {
		if a.cancel != nil {
			a.cancel(topology.ErrSuperseded)
		}
		a.finish(topology.ErrSuperseded)
	}
	p.file = file
	p.trouble = nil
	p.attempt = nil
	p.dueLocked(false)
}

// stop makes the present attempt and all later ones fail.
func (p *pursuit) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopped = true
	p.dueLocked(true).finish(state.ErrStopping)
}

// state returns the layout in the configuration, and whether an attempt runs or is due.
func (p *pursuit) state() (file state.Layout, pending bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.file, p.attempt != nil && !p.stopped
}

// pursue moves the keys from the recorded layout to that of the configuration, until ctx ends.
func (r *Sole) pursue(ctx context.Context) {
	w := r.control.World
	w.Wait(ctx, pace.Never, r.served)
	for pause := firstRetry; ctx.Err() == nil; {
		err := r.reach(ctx)
		until := pace.Never
		if err == nil || errors.Is(err, topology.ErrSuperseded) {
			pause = firstRetry
		} else if topology.AwaitsClients(err) {
			until = w.Clock() + firstRetry
		} else if !topology.NeedsOperator(err) {
			until = w.Clock() + pause
			pause = min(2*pause, lastRetry)
		}
		w.Wait(ctx, until, r.goal.again)
	}
}

// reach makes the attempt that is due.
func (r *Sole) reach(running context.Context) error {
	ctx, cancel := context.WithCancelCause(running)
	defer cancel(nil)
	a := r.goal.begin(cancel)
	err := r.host.Permit(ctx, a.file)
	if err == nil {
		err = r.controller.Reach(ctx, a.file, a.abandons)
	}
	if err != nil && running.Err() != nil {
		err = state.ErrStopping
	}
	if r.goal.end(a, err) && err != nil && running.Err() == nil && !errors.Is(err, state.ErrStopping) {
		r.log.Warn(cmp.Or(r.Outlook(nil).Text, err.Error()), "pool", r.pool)
	}
	return cmp.Or(context.Cause(ctx), err)
}

// CanAim reports whether the controller can go on with the layout of another configuration. If not, a new one must examine the
// servers: the pool is not in use, rerouting has ended, a server waits for an operator, or the server slots are too few.
func (r *Sole) CanAim(next *config.Pool) bool {
	if !r.IsServed() || r.Trouble().Text != "" || r.awaitsOperator.Load() {
		return false
	}
	_, err := LayoutOf(next).InSlotsOf(r.Layout().Servers, len(r.options))
	return err == nil
}

// Aim makes the keys move to the layout of a new configuration, and cancels a move to an earlier one. It does not wait.
func (r *Sole) Aim(ctx context.Context, next *config.Pool) {
	r.goal.aim(LayoutOf(next))
	r.TakeUp(ctx)
}

// TakeUp implements Rerouter.
func (r *Sole) TakeUp(context.Context) {
	select {
	case r.goal.again <- struct{}{}:
	default:
	}
}

// Settle implements Rerouter.
func (r *Sole) Settle(ctx context.Context, force bool) error {
	if !r.IsServed() {
		file, _ := r.goal.state()
		if err := r.controller.AwaitStart(ctx, file); err != nil || !r.IsServed() {
			return err
		}
	}
	if file, pending := r.goal.state(); !pending && r.Layout().Reaches(file) && !r.board.Status().Active() {
		return nil
	}
	for {
		a := r.goal.due(force)
		r.TakeUp(ctx)
		if !r.control.World.Wait(ctx, pace.Never, a.done) {
			return ctx.Err()
		}
		if errors.Is(a.err, topology.ErrSuperseded) {
			force = false // the operator has not confirmed a loss by the later file
			continue
		}
		if !force || a.abandons || !errors.As(a.err, new(state.Refusal)) || topology.NeedsOperator(a.err) {
			return a.err
		}
	}
}

// Outlook implements Rerouter.
func (r *Sole) Outlook(*config.Pool) Outlook {
	r.goal.mu.Lock()
	defer r.goal.mu.Unlock()
	clientsHaveGone := topology.AwaitsClients(r.goal.trouble) && r.board.Status().Active()
	if r.goal.trouble == nil || clientsHaveGone || r.Layout().Reaches(r.goal.file) {
		return Outlook{}
	}
	var stopped state.Goal
	topology.StopGoal(&stopped, r.goal.trouble)
	return Stopped("the pool keeps its earlier servers: ", &stopped)
}

// Outlook says how the list of servers is going to change. The fields are as in api.PoolState, and zero if there is nothing to tell.
type Outlook struct {
	advice.Message
	ListChange           string
	Retries, Unconfirmed bool
}

// Public returns a copy of o without key names.
func (o Outlook) Public() Outlook {
	o.Text = move.WithoutKeys(o.Text)
	o.Asks.Quotes = slices.Clone(o.Asks.Quotes)
	for i, q := range o.Asks.Quotes {
		o.Asks.Quotes[i].Text = move.WithoutKeys(q.Text)
	}
	return o
}

// Stopped says why the change to a goal has stopped, and how it goes on. The text begins with lead.
func Stopped(lead string, g *state.Goal) Outlook {
	var o Outlook
	o.Text, o.Asks.Quotes = lead+g.Trouble, []advice.Quote{{Text: g.Trouble}}
	switch {
	case g.Unconfirmed:
		o.Unconfirmed = true
	case g.Paused:
		o.Text += ". To try again, run ringmain reload"
		o.Asks.Steps = advice.RunCommand
	default:
		o.Text += ". Ringmain keeps trying"
		o.Retries = true
	}
	return o
}
