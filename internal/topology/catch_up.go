package topology

import (
	"errors"
	"time"
)

// Commands wait while a return deletes the last recorded keys. So it deletes most of them earlier, while clients still use the refuges.
// Nothing writes to a server that is out, so a key that is deleted there needs no record any more.

const (
	// maxLate limits the names that a return handles while commands wait, in bytes as maxRecord counts them. With more, it empties the
	// server. A limit in seconds would let a stall empty it after a short outage.
	maxLate = 2 << 20
	// fewLate is the size of names that is not worth another round of catchUp.
	fewLate = maxLate / 8
	// catchUpTime limits catchUp, during which the Controller inspects no server.
	catchUpTime = 5 * time.Second
)

// tooManyLate is a value of server.recordLost.
const tooManyLate = "commands would have waited too long for the deletion of the keys that were used in the meantime"

var errOtherFailure = errors.New("another server has failed, and is taken out first")

// catchUp deletes recorded keys on a returning server until few are left, or clients add names as fast as it removes them. It sets
// recordLost if too many remain. After an error, the next attempt goes on from there.
func (c *Controller) catchUp(i int) error {
	s := &c.servers[i]
	deleted := 0
	defer func() { c.logDeletion(i, deleted) }()
	giveUp := c.world.Now().Add(catchUpTime)
	for before := maxRecord; ; {
		left, err := c.recorder.measure(i)
		switch {
		case err != nil || s.recordLost != "":
			return err
		case left <= fewLate, left >= before && left <= maxLate, c.world.Now().After(giveUp):
			s.limitLate(left)
			return nil
		case c.hasNewFailure():
			return errOtherFailure
		}
		n, err := c.recorder.shorten(i)
		if deleted += n; err != nil {
			return err
		}
		before = left
	}
}

// limitLate gives the record up if commands would have to wait for names of this size.
func (s *server) limitLate(size int) {
	if size > maxLate && s.recordLost == "" {
		s.record, s.recordLost = nil, tooManyLate
	}
}

// hasNewFailure reports whether a server in use is down, so that commands wait for its reroute.
func (c *Controller) hasNewFailure() bool {
	for _, k := range c.inUse() {
		if !c.down(k).IsZero() {
			return true
		}
	}
	return false
}
