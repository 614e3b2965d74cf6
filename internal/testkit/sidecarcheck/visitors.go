package sidecarcheck

import (
	"slices"
	"time"
)

// This file has clients that use the cache for a moment. Their connections must first select the database.

// visitor is a Client that finishes when next returns no command.
type visitor struct {
	application *Application
	next        request
}

// Next implements Client.
func (v visitor) Next(now time.Duration) []string {
	c := v.application
	c.mu.Lock()
	defer c.mu.Unlock()
	if command, handle := v.next(now); command != nil {
		return c.expect(command, handle)
	}
	return nil
}

// Done implements Client.
func (v visitor) Done(now time.Duration, reply any) { v.application.Done(now, reply) }

// NewReview returns a client that reads each key which was ever written, with an MGET for each tag.
func (a *Audit) NewReview(database int) Client {
	c, tags := a.NewApplication(database, Caching), slices.Clone(a.options.Tags)
	return visitor{c, func(now time.Duration) ([]string, handler) {
		for len(tags) > 0 {
			keys := c.absences.withPrefix(tags[0])
			if tags = tags[1:]; len(keys) > 0 {
				return c.getAll(now, keys...)
			}
		}
		return nil, nil
	}}
}

// NewWriter returns a client that sends one write with a tag, which is usually the change of a cold key.
func (a *Audit) NewWriter(database int, tag string) Client {
	c, asked := a.NewApplication(database, Caching), 0
	return visitor{c, func(now time.Duration) ([]string, handler) {
		switch asked++; {
		case asked > 1:
			return nil, nil
		case c.rng.IntN(6) == 0 && !c.isPlain:
			return c.setIfMissing(now, c.hotKey(tag))
		}
		return c.changeColdKey(now, tag)
	}}
}

// NewRacer returns a client that sends n reads and writes of one key, which all racers with this tag share. Racers on several proxies
// show whether these use different places, however briefly.
func (a *Audit) NewRacer(database int, tag string, n int) Client {
	c, key := a.NewApplication(database, Caching), tag+"raced"
	return visitor{c, func(now time.Duration) ([]string, handler) {
		switch n--; {
		case n < 0:
			return nil, nil
		case n%2 == 0:
			return c.get(now, key, "GET", key)
		}
		return c.set(now, key)
	}}
}
