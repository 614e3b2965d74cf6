package move

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// Switch is how the owner of a Copier brings the next servers into use. Its functions are called by Copier.SwitchOver.
type Switch struct {
	// MaxSeals limits how often commands wait. Pause is the least time in between.
	MaxSeals int
	Pause    time.Duration
	// MaxPause returns how long a Seal may take.
	MaxPause func() time.Duration
	Now      func() time.Time
	// Await waits until ready returns true, or returns an error that ends the move.
	Await func(ready func() bool) error
	// Try holds the commands, calls Seal, and switches. If it returns ErrSlow, the commands must have continued.
	Try func() error
	// NeedsTime, if not nil, is called before each Try, with whether the Copier has work for the time between the hold and the Seal.
	NeedsTime func(bool)
}

// maxLongTries limits the tries that exceed the BusyLimit.
const maxLongTries = 3

// overrun is the error for a try that takes, or would take, too long.
type overrun struct {
	burden string
	limit  Limit
	work   time.Duration // the longest that a rehearsal has measured
	ahead  bool          // it is the work of the pass, not of the seal
}

func (o *overrun) Error() string {
	who := "commands"
	if o.ahead && !o.limit.InFleet {
		who = "some writes"
	}
	return fmt.Sprintf("%s would have to wait for more than %v, because %s: %s", who, o.limit.Value, o.burden, o.limit.Advice(o.work))
}

// switcher is a call of SwitchOver.
type switcher struct {
	Switch
	c *Copier
	// holdsScripts is set once a hold has leaked, because scripts can use any key and any command.
	holdsScripts bool
	// held is for how long clients have waited in the latest try.
	held time.Duration
	// wasSlow is set once a seal has taken too long.
	wasSlow bool
	// longestPass and longestSeal are the most that the rehearsals have measured.
	longestPass, longestSeal time.Duration
	// roundTrip is as in the latest outlook.
	roundTrip time.Duration
}

// SwitchOver waits for a started Copier, and switches as soon as the last changes can be copied in time.
func (c *Copier) SwitchOver(sw Switch) error {
	s := &switcher{Switch: sw, c: c}
	due := sw.Now()
	for tries, long := 1, 0; ; tries++ {
		if err := s.await(func() bool { return c.State().Ready && !sw.Now().Before(due) }); err != nil {
			return err
		}
		var slow *overrun
		if err := s.try(); !errors.As(err, &slow) {
			return err
		}
		if slow.ahead {
			long++
		}
		if tries == sw.MaxSeals || long == maxLongTries {
			return Impossible("%v", slow)
		}
		c.host.Board.Update(func(s *Status) { s.Note = "the switch takes too long, because " + slow.burden })
		due = sw.Now().Add(max(sw.Pause, s.held))
	}
}

// await is Await that also ends if the Copier fails.
func (s *switcher) await(ready func() bool) error {
	err := s.Await(func() bool { return s.c.State().Err != nil || ready() })
	return cmp.Or(err, s.c.State().Err)
}

// try switches, unless a rehearsal shows that this would take too long.
func (s *switcher) try() error {
	s.held = 0
	expected, err := s.rehearse()
	if err != nil {
		return err
	}
	s.c.host.Board.Update(func(s *Status) { s.Phase = Switching })
	s.c.hurry(true)
	defer s.c.hurry(false)
	if s.c.host.Hold != nil && !expected.needs.isEmpty() {
		began := s.Now()
		defer func() {
			s.c.host.Hold(nil, 0)
			s.held = s.Now().Sub(began)
		}()
		if err := s.passWhileHeld(expected); err != nil {
			return err
		}
	}
	if s.NeedsTime != nil {
		s.NeedsTime(s.wasSlow || !expected.needs.isEmpty())
	}
	if err := s.Try(); !errors.Is(err, ErrSlow) {
		return err
	}
	s.wasSlow = true
	return s.slowSeal(s.c.State().Burden)
}

func (s *switcher) inFleet() bool { return s.c.host.Hold == nil }

// busyLimit returns what limits the passes of a try.
func (s *switcher) busyLimit() Limit {
	return BusyLimit(s.MaxPause(), s.c.host.MaxBusyPause(), s.inFleet())
}

func (s *switcher) slowPass(burden string) *overrun {
	return &overrun{burden: burden, limit: s.busyLimit(), work: s.longestPass, ahead: true}
}

func (s *switcher) slowSeal(burden string) *overrun {
	o := &overrun{burden: burden, limit: PauseLimit(s.MaxPause(), s.inFleet()), work: s.longestSeal}
	if trips := sealTrips * s.roundTrip; burden == tooManyWrites && trips > s.MaxPause()/2 {
		o.burden = fmt.Sprintf("a round trip to the servers takes up to %v, and the last changes need about %d", s.roundTrip.Round(100*time.Microsecond), sealTrips)
		o.work = max(o.work, trips)
	}
	if s.inFleet() {
		o.work += s.longestPass
	}
	return o
}

// rehearse makes a pass while no client waits, and returns an overrun if a switch has no chance.
func (s *switcher) rehearse() (*outlook, error) {
	if s.c.job.Embedded {
		return &outlook{}, nil
	}
	p := s.c.beginPass(hold{})
	if err := s.await(func() bool { return p.result.Load() != nil }); err != nil {
		return nil, err
	}
	o := p.result.Load()
	s.roundTrip = o.roundTrip
	s.longestPass, s.longestSeal = max(s.longestPass, o.ahead.time), max(s.longestSeal, o.seal.time)
	switch {
	case !o.needs.isEmpty() && o.ahead.time > max(s.busyLimit().ForBusyKeys(), s.c.host.MaxBusyPause()):
		return nil, s.slowPass(o.ahead.burden)
	case s.c.host.Hold != nil && o.seal.time > s.MaxPause():
		return nil, s.slowSeal(o.seal.burden)
	default:
		return o, nil
	}
}

// passWhileHeld makes passes until the rest fits into the seal. The hold goes on afterwards.
func (s *switcher) passWhileHeld(latest *outlook) error {
	end := s.Now().Add(s.busyLimit().Value)
	for s.Now().Before(end) {
		held := latest.needs
		held.scripts = s.holdsScripts
		s.c.host.Hold(held.busy(), end.Sub(s.Now())+s.MaxPause())
		p := s.c.beginPass(held)
		if err := s.await(func() bool { return p.result.Load() != nil || !s.Now().Before(end) }); err != nil {
			return err
		}
		o := p.result.Load()
		if o == nil {
			break
		}
		if !o.leaks || o.ahead.time < s.MaxPause()/2 {
			return nil
		}
		s.holdsScripts = true
		latest = o
	}
	return s.slowPass(latest.ahead.burden)
}
