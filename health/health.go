// Package health decides which servers can be used. A Prober checks a single server. A Detector
// decides which servers are up, from the results of these checks. A Monitor uses both of them for
// the servers of a pool.
package health

import "time"

// Settings has the rules that decide whether a server of a pool is up.
type Settings struct {
	// Interval is the time between the starts of two probes of a server.
	Interval time.Duration
	// When Fall probes in a row have failed, the server is down. When Rise probes in a row have
	// succeeded, it is up again.
	Fall, Rise int
	// Hold is the minimum time for which a server stays down. If the server fails again soon after
	// it was marked as up, this minimum doubles, up to HoldMax.
	Hold, HoldMax time.Duration
	// If a slow command keeps a server busy for longer than Slow, the probes of this server count
	// as failed.
	Slow time.Duration
}

// State says whether a server can be used.
type State uint8

// The states.
const (
	// Up means that Ringmain uses the server. Servers are up before their first probe, except after
	// StartDown.
	Up State = iota
	// Down means that Ringmain does not use the server.
	Down
)

func (s State) String() string {
	if s == Down {
		return "down"
	}
	return "up"
}

// Outcome is the result of a probe.
type Outcome struct {
	Kind Kind
	// Reason is a clause that follows the name of the server in messages, such as "is loading its
	// data". It is "" if Kind is OK.
	Reason string
}

// Kind is the kind of an Outcome.
type Kind uint8

// The kinds of outcome.
const (
	// OK means that the server can be used.
	OK Kind = iota
	// Busy means that the server is executing a slow command, and refuses other commands, or that it is
	// still answering a slow handshake. If it stays busy for longer than Settings.Slow, it counts as failed.
	Busy
	// Failed means that the server does not respond or cannot be used.
	Failed
)

// Verdict is the state of a server. The field Since is the time when this state began, and Reason
// is the cause.
type Verdict struct {
	State  State
	Since  time.Time
	Reason string // "" if the server was never down
	Falls  int    // number of times that the server was marked as down
}

// Change is the new state of a server.
type Change struct {
	Server int
	Verdict
}
