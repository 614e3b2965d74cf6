package move

import (
	"cmp"
	"errors"
	"time"
)

// Switch is how the owner of a Copier brings the next servers into use. Its functions are called by Copier.SwitchOver.
type Switch struct {
	// MaxSeals limits how often commands wait. Pause is the time in between.
	MaxSeals int
	Pause    time.Duration
	// MaxPause returns how long a Seal may take.
	MaxPause func() time.Duration
	Now      func() time.Time
	// Await waits until ready returns true, or returns an error that ends the move.
	Await func(ready func() bool) error
	// Try holds the commands, calls Seal, and switches. If it returns ErrSlow, the commands must have continued.
	Try func() error
}

// SwitchOver waits for a started Copier, and switches as soon as the last changes can be copied in time.
func (c *Copier) SwitchOver(sw Switch) error {
	due := sw.Now()
	for seals := 1; ; seals++ {
		err := sw.Await(func() bool {
			s := c.State()
			return s.Err != nil || s.Ready && !sw.Now().Before(due)
		})
		if err := cmp.Or(err, c.State().Err); err != nil {
			return err
		}
		c.host.Board.Update(func(s *Status) { s.Phase = Switching })
		if err := sw.Try(); !errors.Is(err, ErrSlow) {
			return err
		}
		if seals == sw.MaxSeals {
			return c.TooSlow(sw.MaxPause())
		}
		burden := c.State().Burden
		c.host.Board.Update(func(s *Status) { s.Note = "the switch takes too long, because " + burden })
		due = sw.Now().Add(sw.Pause)
	}
}
