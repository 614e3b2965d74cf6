package rerouting

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/pools/pace"
	"ringmain/internal/pools/topology"
)

// pursuit is how far a sole proxy has got on the way to the layout in its configuration.
type pursuit struct {
	again chan struct{} // makes pursue begin the attempt

	mu      sync.Mutex
	attempt *attempt // the one that runs or is due, or nil
	trouble error    // the result of the latest one
}

// attempt is a call of topology.Controller.Reach.
type attempt struct {
	abandons bool
	done     chan struct{} // closed when err is set
	err      error
}

// The pause before another attempt doubles from firstRetry to lastRetry.
const firstRetry, lastRetry = 2 * time.Second, 30 * time.Second

// due returns the attempt that runs, or else makes one.
func (p *pursuit) due(abandons bool) *attempt {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.attempt == nil {
		p.attempt = &attempt{abandons: abandons, done: make(chan struct{})}
	}
	return p.attempt
}

// stop makes the present attempt and all later ones fail.
func (p *pursuit) stop() {
	a := p.due(true)
	a.err = topology.ErrStopping
	close(a.done)
}

// end ends an attempt, and reports whether the previous one had another result.
func (p *pursuit) end(a *attempt, err error) (differs bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	differs = fmt.Sprint(err) != fmt.Sprint(p.trouble)
	a.err, p.attempt, p.trouble = err, nil, err
	close(a.done)
	select {
	case <-p.again:
	default:
	}
	return differs
}

// pursue moves the keys from the recorded layout to that of the configuration, until ctx ends.
func (r *Sole) pursue(ctx context.Context) {
	w := r.control.World
	w.Wait(ctx, pace.Never, r.served)
	for pause := firstRetry; ctx.Err() == nil; {
		a := r.goal.due(false)
		err := r.controller.Reach(ctx, r.file, a.abandons, r.WakeUp)
		if r.goal.end(a, err) && err != nil && ctx.Err() == nil && !errors.Is(err, topology.ErrStopping) {
			r.log.Warn(r.Outlook(nil), "pool", r.pool)
		}
		until := pace.Never
		if err != nil && !topology.NeedsOperator(err) {
			until, pause = w.Clock()+pause, min(2*pause, lastRetry)
		}
		w.Wait(ctx, until, r.goal.again)
	}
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
	if !r.IsServed() || r.Layout().Reaches(r.file) && !r.board.Status().Active() {
		return nil
	}
	for {
		a := r.goal.due(force)
		r.TakeUp(ctx)
		if !r.control.World.Wait(ctx, pace.Never, a.done) {
			return ctx.Err()
		}
		if !force || a.abandons || !errors.As(a.err, new(topology.Refusal)) || topology.NeedsOperator(a.err) {
			return a.err
		}
	}
}

// Outlook implements Rerouter.
func (r *Sole) Outlook(*config.Pool) string {
	r.goal.mu.Lock()
	defer r.goal.mu.Unlock()
	if r.goal.trouble == nil || r.Layout().Reaches(r.file) {
		return ""
	}
	return "the pool keeps its earlier servers: " + Stopped(r.goal.trouble.Error(), topology.NeedsOperator(r.goal.trouble))
}

// Stopped says why a change has stopped, and how it goes on. paused is as in topology.Goal.
func Stopped(trouble string, paused bool) string {
	if paused {
		return trouble + ". To try again, run ringmain reload"
	}
	return trouble + keepsTrying
}

const keepsTrying = ". Ringmain keeps trying"

// Retries reports whether an outlook tells of a change that has Stopped, but is not paused.
func Retries(outlook string) bool { return strings.Contains(outlook, keepsTrying) }
