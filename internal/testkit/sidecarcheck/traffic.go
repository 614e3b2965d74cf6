package sidecarcheck

import (
	"fmt"
	"slices"
)

// This file compares what applications ask of the cache with what proxies send to its servers, and what these execute.

// effect is what a command does with one key, however a proxy splits the command. It has no database, which rerouting changes.
type effect struct{ kind, key, value string }

const reading = "GET"

// Applications spell the command like this, which tells it from the forgetting of a proxy.
const unlink, forgetting = "Unlink", "UNLINK"

// delivery counts the commands with an effect.
type delivery struct {
	asked, pending, refused, acknowledged int // at the applications
	sent, executed                        int
}

// effectsOf returns nothing for a command that this file does not follow.
func effectsOf(command []string) (effects []effect) {
	each := func(kind string, keys []string) {
		for _, key := range keys {
			effects = append(effects, effect{kind: kind, key: key})
		}
	}
	switch command[0] {
	case "GET", "MGET":
		each(reading, command[1:])
	case "DEL", unlink:
		each(command[0], command[1:])
	case "EXPIRE", "PEXPIRE", "INCR":
		each(command[0], command[1:2])
	case "SET":
		return []effect{{"SET", command[1], command[2]}}
	case "SETEX", "PSETEX":
		return []effect{{"SET", command[1], command[3]}}
	case "MSET":
		for pair := range slices.Chunk(command[1:], 2) {
			effects = append(effects, effect{"SET", pair[0], pair[1]})
		}
	}
	return effects
}

// isPlainWrite reports whether a write of an application may succeed without being executed.
func isPlainWrite(command []string) bool {
	return command[0] != "INCR" && command[len(command)-1] != "NX"
}

// keysAtRisk returns the keys that the cache may forget if a command fails. A write with NX has none.
func keysAtRisk(command []string) (keys []string) {
	if command[0] == "EVAL" {
		return command[3:4]
	}
	for _, e := range effectsOf(command) {
		if e.kind != reading && command[len(command)-1] != "NX" {
			keys = append(keys, e.key)
		}
	}
	return keys
}

// ask is called before an application sends a command, and returns the function that takes its reply. Both need the lock.
func (a *Audit) ask(command []string, mayBeForgotten bool) (answered func(reply any)) {
	if !a.options.SeesServers {
		return func(any) {}
	}
	effects := effectsOf(command)
	for _, e := range effects {
		d := a.deliveryOf(e)
		d.asked++
		d.pending++
	}
	atRisk := keysAtRisk(command)
	for _, key := range atRisk {
		a.unacknowledged[key]++
	}
	return func(reply any) {
		for _, key := range atRisk {
			if errorCode(reply) == "" {
				a.unacknowledged[key]--
			}
		}
		for _, e := range effects {
			d, code := a.traffic[e], errorCode(reply)
			switch d.pending--; {
			case e.kind == reading:
				if d.pending == 0 {
					a.counts.Repeated += max(0, d.sent-d.asked)
					*d = delivery{}
				}
			case code == "UNCERTAIN":
				if !mayBeForgotten && reply != ErrLost {
					a.counts.Uncertain++
				}
			case code == "OOM": // the server has got it
			case code != "":
				d.refused++
				a.checkRefusals(e)
			case d.acknowledged < d.executed:
				d.acknowledged++
			case mayBeForgotten:
				a.counts.Forgotten++
			default:
				a.report(fmt.Errorf("%w: %q gets %v, but no server has executed it", ErrWrongReply, command, reply))
			}
		}
	}
}

func (a *Audit) deliveryOf(e effect) *delivery {
	if a.traffic[e] == nil {
		a.traffic[e] = &delivery{}
	}
	return a.traffic[e]
}

func (a *Audit) checkRefusals(e effect) {
	if d := a.traffic[e]; e.kind != reading && d.executed > d.asked-d.refused {
		a.report(fmt.Errorf("%w: %v is executed twice, or although it was refused", ErrWrongReply, e))
	}
}

// Sent is called with each command that a proxy sends to the cache for its clients.
func (a *Audit) Sent(command []string) {
	if command[0] == forgetting {
		a.mu.Lock()
		defer a.mu.Unlock()
		for _, key := range command[1:] {
			if n, isKnown := a.unacknowledged[key]; isKnown && n == 0 {
				a.report(fmt.Errorf("%w: %s", ErrNeedlessLoss, key))
			}
		}
		return
	}
	a.follow(command, func(e effect, d *delivery) {
		if d.sent++; e.kind != reading && d.sent > d.asked {
			a.report(fmt.Errorf("%w: %q", ErrSentTwice, command))
		}
	})
}

// Unsent takes back a call of Sent, if the command has never left the proxy.
func (a *Audit) Unsent(command []string) {
	a.follow(command, func(_ effect, d *delivery) { d.sent-- })
}

// Executed is called when a server executes such a command.
func (a *Audit) Executed(command []string) {
	a.follow(command, func(e effect, d *delivery) {
		d.executed++
		a.checkRefusals(e)
	})
}

// follow calls f with the lock, for the effects that are known.
func (a *Audit) follow(command []string, f func(effect, *delivery)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, e := range effectsOf(command) {
		if d := a.traffic[e]; d != nil {
			f(e, d)
		}
	}
}
