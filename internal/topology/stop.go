package topology

import (
	"cmp"
	"strconv"
	"time"

	"ringmain/internal/remote"
	"ringmain/internal/state"
)

// A server of a cache can announce its stop with state.StopSetting. It is then taken out as in a drain that forgets the keys. The
// announcement is only stored on the server, so each return asks for it. Nodes with replicas have their own rules, in package replset.

const (
	// stopGrace is the time from the plan that reroutes a server's keys until it may stop. All proxies read the plan meanwhile, and move
	// their subscriptions.
	stopGrace = 500 * time.Millisecond
	// plannedAbsence is how long a server that has stopped can stay out before that counts as a fault.
	plannedAbsence = 2 * time.Minute
)

// plannedStop is what the Controller knows about the stop of a server that is out.
type plannedStop struct {
	// runID is that of the process that was found to announce its stop at the start, or "".
	runID string
	// seen is when the server has last shown its announcement. over is set if it has answered without one since.
	seen time.Time
	over bool
}

// announcesStop asks a server whether it announces its stop. It asks nothing unless the pool is a cache with hand_over.
func (c *Controller) announcesStop(i int) (bool, error) {
	if c.isDurable() || c.set.HeedsStops == nil || !c.set.HeedsStops() {
		return false, nil
	}
	ask := remote.Asker(func(args ...string) ([]byte, error) { return c.world.Call(i, homeDatabase, args...) })
	value, err := ask.Setting(state.StopSetting)
	if remote.IsRefusal(err) {
		return false, nil
	}
	return value == state.StopValue, err
}

// heedStop takes a server in use out if it announces its stop, and no command would fail because of that. Otherwise, the next
// inspection tries again.
func (c *Controller) heedStop(i int) {
	s := &c.servers[i]
	if announces, _ := c.announcesStop(i); !announces || s.Weight == 0 {
		return
	}
	if !s.vacated && (c.mayDrain(i) != nil || len(c.dirtyRefuges()) > 0) || c.agreement.findsBusy() {
		return
	}
	if err := c.takeOutAsPlanned(i, state.AboutToStop); err != nil {
		c.log(i).Debug("server is about to stop, but cannot be taken out yet", "cause", err)
		return
	}
	s.stop = plannedStop{}
	c.log(i).Info("server is about to stop, so it is out", "epoch", c.epoch)
}

// staysOutToStop reports whether a server that is out and healthy must not return yet, because of its stop. It also tells the server
// when it may stop.
func (c *Controller) staysOutToStop(i int) bool {
	s := &c.servers[i]
	if c.isDurable() || s.state == unserved && !s.vacated && !c.mayReroute(i) { // nothing else can serve its keys
		return false
	}
	isPlanned := s.condition.Code == state.AboutToStop
	announces, err := c.announcesStop(i)
	switch {
	case err != nil:
		return isPlanned
	case !announces:
		// It waits for one more interval, in which the health checks of the other proxies find it up, too.
		waits := isPlanned && !s.stop.over
		s.stop.over = true
		return waits
	}
	s.stop.seen, s.stop.over = c.world.Now(), false
	if !isPlanned && (!s.drained || s.vacated) {
		c.explainAbsence(i, state.Condition{Code: state.AboutToStop})
	}
	if (s.state == rerouted || s.vacated) && c.world.Now().Sub(s.since) >= stopGrace {
		c.permitStop(i)
	}
	return true
}

// permitStop writes state.MayStopKey, but only to a process that is known to be this pool's. The key outlasts a missed renewal, and
// goes with the flush of the refuge when the server returns.
func (c *Controller) permitStop(i int) {
	s := &c.servers[i]
	if runID, err := c.runID(i); err != nil || runID != cmp.Or(s.runID, s.stop.runID) {
		return
	}
	if c.set.Pin != nil {
		c.set.Pin(i, cmp.Or(s.runID, s.stop.runID))
		defer c.set.Pin(i, "")
	}
	lifetime := 2*c.set.Interval + time.Second
	_, _ = c.call(i, c.set.Refuge, "SET", state.MayStopKey, "1", "PX", strconv.FormatInt(lifetime.Milliseconds(), 10)) // renewed in each interval
}

// watchStop is watch for a server of a cache that is out.
func (c *Controller) watchStop(i int) {
	s, down, now := &c.servers[i], c.latest[i].down, c.world.Now()
	switch {
	case s.drained && !s.vacated && down.IsZero(): // it attempts no return, which would ask
		c.staysOutToStop(i)
	case s.condition.Code == state.AboutToStop && min(now.Sub(s.since), now.Sub(s.stop.seen)) > max(plannedAbsence, 3*c.set.Interval):
		c.explainAbsence(i, cmp.Or(down, state.Condition{Code: state.AnswersAgain}))
		c.log(i).Warn("server has not come back from its planned stop", "reason", "it "+c.clause(i))
	}
}

// explainAbsence changes the condition of a server that stays out.
func (c *Controller) explainAbsence(i int, why state.Condition) {
	c.servers[i].condition = why
	c.serve()
	c.publishStatus(i)
}

// keepsOutToStop reports whether the start leaves a server out that announces its stop, and that the previous Controller may have
// permitted to stop. doubt is as in takeOver.
func (u *startup) keepsOutToStop(i int, g *findings, doubt state.Condition) bool {
	c := u.c
	s := &c.servers[i]
	if doubt.IsZero() && !s.wasOut || !g.hasValidMarker() || g.foreign || s.Weight == 0 || s.adopted != notAdopted {
		return false
	}
	if announces, _ := c.announcesStop(i); !announces {
		return false
	}
	s.condition, s.stop = state.Condition{Code: state.AboutToStop}, plannedStop{runID: g.runID}
	s.killed = false // as for a server that the start has not reached
	return true
}
