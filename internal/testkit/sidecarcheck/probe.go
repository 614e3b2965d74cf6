package sidecarcheck

import (
	"fmt"
	"strconv"
	"time"
)

// Probe is a Client that finishes when its sidecar has served everything in each database: a new lock, a new counter, and a key with each
// tag. It uses each name in all databases, so it never finishes if they share their keys. It selects them by itself.
type Probe struct {
	// Failure describes the latest command if that has failed, and is "" otherwise. The caller should then pause.
	Failure string

	options  Options
	number   int
	prefixes []string // of the keys that are still to be served
	attempts int
	steps    []step // the rest of the attempt with the first prefix
}

type step struct {
	command []string
	want    any
}

// NewProbe returns a probe with keys of its own.
func (a *Audit) NewProbe() *Probe {
	return &Probe{options: a.options, number: a.newClient(), prefixes: append([]string{"lock:", "counter:"}, a.options.Tags...)}
}

// Next implements Client.
func (p *Probe) Next(time.Duration) []string {
	if len(p.prefixes) == 0 {
		return nil
	}
	if len(p.steps) == 0 {
		p.planAttempt(p.prefixes[0])
	}
	return p.steps[0].command
}

func (p *Probe) planAttempt(prefix string) {
	p.attempts++
	key := fmt.Sprint(prefix, "probe:", p.number, ":", p.attempts)
	expect := func(want any, command ...string) { p.steps = append(p.steps, step{command, want}) }
	for database := range p.options.Databases {
		value := strconv.Itoa(database)
		expect("OK", "SELECT", value)
		switch prefix {
		case "lock:":
			expect("OK", "SET", key, value, "NX", "PX", milliseconds(p.options.MaxTTL))
		case "counter:":
			expect(int64(1), "INCR", key)
		default:
			expect("OK", "SET", key, value, "NX")
			expect(value, "GET", key)
		}
	}
}

// Done implements Client.
func (p *Probe) Done(_ time.Duration, reply any) {
	sent := p.steps[0]
	p.steps, p.Failure = p.steps[1:], ""
	switch {
	case reply != sent.want:
		p.steps, p.Failure = nil, fmt.Sprintf("%q gets %v", sent.command, reply)
	case len(p.steps) == 0:
		p.prefixes = p.prefixes[1:]
	}
}
