package topology

import (
	"slices"

	"ringmain/internal/state"
)

// A newcomer (see package state) keeps its numbers while it is down, so the markers and Final name it for the next Controller.

// newcomers returns the value for Annex.Newcomers.
func (c *Controller) newcomers() (hashes []string) {
	for i := range c.servers {
		if s := &c.servers[i]; s.Weight > 0 && s.published().Newcomer {
			hashes = append(hashes, state.ShortHash(c.member(i)))
		}
	}
	return hashes
}

// recallNewcomers flags the servers that the previous Controller names, or else the latest markers.
func (u *startup) recallNewcomers(seen []*findings) {
	c := u.c
	var hashes []string
	if previous := c.set.Previous; previous != nil {
		hashes = previous.newcomers
	} else {
		latest := latestEpoch(seen)
		for _, g := range seen {
			if g != nil && g.marked && g.marker.Epoch == latest {
				hashes = append(hashes, g.marker.Newcomers...)
			}
		}
	}
	for i := range c.servers {
		if s := &c.servers[i]; s.Weight > 0 && slices.Contains(hashes, state.ShortHash(c.member(i))) {
			s.newcomer = true
		}
	}
}
