package admin

import (
	"slices"
	"strings"
	"time"

	"ringmain/internal/quorums/voting"
)

// quorumState is the state of a quorum.
type quorumState struct {
	Name string `json:"name"`
	// Majority is the number of servers that must agree. Voting is the number of servers that vote
	// on locks and counters now.
	Majority int `json:"majority"`
	Voting   int `json:"voting"`
	// Repaired is how many servers this process has repaired.
	Repaired uint64         `json:"repaired"`
	Servers  []quorumServer `json:"servers"`
}

// quorumServer is the state of a server of a quorum. State is one of the states in package voting,
// such as voting.StateVotes.
type quorumServer struct {
	Node   string    `json:"node"`
	State  string    `json:"state"`
	Since  time.Time `json:"since"`
	Reason string    `json:"reason,omitempty"`
	// Copied is the number of counters that were already copied to the server in the current
	// repair.
	Copied int `json:"copied,omitempty"`
}

// quorums returns the states of the quorums of all event loops, sorted by name.
func (a *Admin) quorums(now time.Time) []quorumState {
	list := []quorumState{}
	readings, _ := a.reader.read()
	for _, r := range readings {
		if r == nil {
			continue
		}
		for _, q := range r.Quorums {
			state := quorumState{Name: q.Name, Majority: len(q.Servers)/2 + 1, Repaired: q.Repaired}
			for _, s := range q.Servers {
				if s.State == voting.StateVotes {
					state.Voting++
				}
				state.Servers = append(state.Servers, quorumServer{
					Node: s.Name, State: s.State, Since: now.Add(-s.InState).UTC(), Reason: s.Reason, Copied: s.Copied,
				})
			}
			list = append(list, state)
		}
	}
	slices.SortFunc(list, func(a, b quorumState) int { return strings.Compare(a.Name, b.Name) })
	return list
}
