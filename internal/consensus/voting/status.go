package voting

import "time"

// Status is the state of a Set, for operators and metrics.
type Status struct {
	Name    string
	Servers []ServerStatus
	// Repaired is the number of servers that this proxy has repaired.
	Repaired uint64
	// Initialised is set if this proxy has ever seen an identity on one of the servers. Empty servers are then not new.
	Initialised bool
	// FirstQuarantine is set while the servers only wait for the end of the quarantine of their initialisation.
	FirstQuarantine bool
	// Restoring is set while the quorum cannot serve until a Restoration ends.
	Restoring bool
	// Difference is "" unless most servers differ from this proxy. Otherwise, Lagging has those that do. Dissenter names another proxy that
	// differs from them.
	Difference Difference
	Lagging    []string
	Dissenter  string
}

// ServerStatus is the state of one server.
type ServerStatus struct {
	// Name is the configured address.
	Name string
	// State is one of the constants below. Reason explains the state. It is "" if State is StateVotes.
	State, Reason string
	// Cause is only set in StateBarred, and in StateDown if there is an Obstacle.
	Cause Cause
	// InState is how long the server has been in this State.
	InState time.Duration
	// Obstacle is only set with the Cause RefusesWrites.
	Obstacle Obstacle
	// Usage is zero in StateDown.
	Usage Usage
	// Lag is how long the late replies of a slow server take. It is 0 for any other server. TimesOut is set if they rarely arrive at all.
	Lag      time.Duration
	TimesOut bool
	// QuarantineLeft is only set in StateQuarantine.
	QuarantineLeft time.Duration
	// In StateRepair, Copied is the number of registers that this proxy has already copied to the server.
	Copied int
	// Calls has the number of finished calls for each Outcome.
	Calls [Unknown + 1]uint64
	// InFlight is the number of calls in progress.
	InFlight int
	// Jumps is the number of times that the server's clock has jumped.
	Jumps uint64
}

// Cause tells those reasons for StateBarred apart that an operator resolves in a way of their own. It is "" for any other.
type Cause string

const (
	// NoIdentity means that the server is new, or has lost its data.
	NoIdentity Cause = "no_identity"
	// OtherConfig means that the server was initialised with other servers or settings than this proxy has.
	OtherConfig Cause = "other_config"
	// Unsuitable means that the server's redis.conf does not suit a quorum.
	Unsuitable Cause = "unsuitable"
	// NoConfig means that the server does not tell its settings, as is usual for a hosted one.
	NoConfig Cause = "no_config"
	// RefusesWrites means that the server has an Obstacle. It is still asked, but clients get nothing from it.
	RefusesWrites Cause = "refuses_writes"
)

// States of a server.
const (
	// StateVotes means that the server votes on locks and takes part in counters.
	StateVotes = "votes"
	// StateQuarantine means that the server takes part in counters, but does not vote on locks.
	StateQuarantine = "quarantine"
	// StateRepair means that this proxy is repairing the server.
	StateRepair = "repair"
	// StateBarred means that the server must not or cannot take part in the quorum, for example because it has the wrong
	// settings, has lost its data or is full.
	StateBarred = "barred"
	// StateDown means that the server is unreachable.
	StateDown = "down"
)

// Status returns the current state of the Set.
func (q *Set) Status() Status {
	status := Status{Name: q.Name, Repaired: q.Repaired, Difference: q.difference(), Lagging: q.lagging(), Dissenter: q.dissenter()}
	allFirst, waiting := true, false
	for _, s := range q.servers {
		s.logState() // so that the log agrees with the result
		state, reason := s.state()
		one := ServerStatus{Name: s.name, State: state, Reason: reason, InState: s.now() - s.stateSince,
			Calls: s.counts, InFlight: s.calls, Jumps: s.jumps}
		if state != StateDown {
			one.Usage, one.Lag, one.TimesOut = s.usage, s.lag.lag(s.now()), s.lag.timesOut(s.now(), q.Timeout)
		}
		switch {
		case state == StateDown:
			if obstacle := obstacleIn([]byte(reason)); obstacle == TooManyClients || obstacle == Busy { // the reason is its reply to a handshake
				one.Cause, one.Obstacle, one.Reason = RefusesWrites, obstacle, obstacleReasons[obstacle]
			}
		case state == StateQuarantine:
			one.QuarantineLeft, _ = s.quarantineLeft(s.now())
		case state == StateRepair:
			one.Copied = q.repair.registers()
		case state == StateBarred && s.problem == notExamined && s.deniesConfig:
			one.Cause = NoConfig
		case state == StateBarred && s.problem == noIdentity:
			one.Cause = NoIdentity
		case state == StateBarred && s.otherConfig:
			one.Cause = OtherConfig
		case state == StateBarred && reason == s.configProblem:
			one.Cause = Unsuitable
		case state == StateBarred && reason == obstacleReasons[s.obstacle()]:
			one.Cause, one.Obstacle = RefusesWrites, s.obstacle()
		}
		status.Servers = append(status.Servers, one)
		status.Initialised = status.Initialised || s.past.identified
		allFirst = allFirst && s.past.inFirstQuarantine && (state == StateQuarantine || state == StateVotes)
		waiting = waiting || state == StateQuarantine
	}
	status.FirstQuarantine = allFirst && waiting
	status.Restoring = q.awaitsRestore()
	return status
}

// state returns the server's state and the reason for it. The reason for a quarantine does not include the
// remaining time, because logState would otherwise log each change of this time.
func (s *server) state() (state, reason string) {
	if why := s.q.Link.Down(s.index); why != "" {
		return StateDown, why
	}
	if why := s.currentProblem(); why == underRepair {
		return StateRepair, why
	} else if why != "" {
		return StateBarred, why
	}
	if obstacle := s.obstacle(); obstacle != "" {
		return StateBarred, obstacleReasons[obstacle]
	}
	if left, why := s.quarantineLeft(s.now()); left > 0 {
		return StateQuarantine, why
	}
	return StateVotes, ""
}
