package state

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"ringmain/router"
)

// MaxRecordedReplicas bounds Replication.Replicas in a plan from outside.
const MaxRecordedReplicas = 64

// HasReplicas reports whether a node has replicas, has had some, or is about to get some.
func (p *Plan) HasReplicas() bool {
	replicated := func(s Planned) bool { return s.IsReplicated() }
	return slices.ContainsFunc(p.Servers, replicated) ||
		p.Change != nil && slices.ContainsFunc(p.Change.Next, replicated) ||
		p.Intent != nil && p.Intent.Replicas != ""
}

// anyDatabases reports whether a condition holds for the rerouted databases of the plan, or for those that it announces.
func (p *Plan) anyDatabases(holds func(router.Databases) bool) bool {
	return p.Hashing != nil && holds(p.Hashing.Databases) || p.Change != nil && p.Change.Hashing != nil && holds(p.Change.Hashing.Databases)
}

// Encode returns the plan as text for a store, in the present Format. The text is an array with the plan as its only element. Stored
// plans can lack the brackets.
func (p *Plan) Encode() string {
	stated := struct {
		Plan
		Allowed int `json:"allowed,omitempty"`
	}{Plan: *p}
	stated.Format = Format
	if p.Refuge == 0 { // the pool is durable
		stated.Allowed = CountingAllowed
	}
	b, err := json.Marshal([]any{stated})
	if err != nil {
		panic(err) // cannot happen: a plan has only strings and numbers
	}
	return string(b)
}

// DecodePlan parses the text of a plan from the store or from a notice. If the plan is inconsistent, it returns an error.
func DecodePlan(text string) (*Plan, error) {
	if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") {
		text = text[1 : len(text)-1]
	}
	p := &Plan{}
	if err := json.Unmarshal([]byte(text), p); err != nil {
		return nil, err
	}
	lackRefuges := func(d router.Databases) bool { return !router.Refuges{Main: p.Refuge, Databases: d}.Fit() }
	if !p.consistent() || p.Format <= Format && (!p.hasValidNodes() || p.anyDatabases(lackRefuges)) {
		return nil, fmt.Errorf("the plan with epoch %d is inconsistent", p.Epoch)
	}
	return p, nil
}

// hasValidNodes checks the replicas in a plan from outside.
func (p *Plan) hasValidNodes() bool {
	servers := p.Servers
	if p.Change != nil {
		servers = slices.Concat(servers, p.Change.Next)
	}
	return !slices.ContainsFunc(servers, func(s Planned) bool { return !s.isValidNode() })
}

func (s *Planned) isValidNode() bool {
	if strings.Count(string(s.Replicas), addressSeparator) >= MaxRecordedReplicas {
		return false
	}
	r := s.Replication
	if r == nil {
		return true
	}
	if len(r.Replicas) > MaxRecordedReplicas || len(r.Setups) > MaxRecordedReplicas || r.MinCopies < 0 {
		return false
	}
	states := []ReplicaState{ReplicaOut, ReplicaJoining, ReplicaAwaited, ReplicaInSync}
	return !slices.ContainsFunc(r.Replicas, func(replica Replica) bool {
		return replica.Address == "" || !slices.Contains(states, replica.State) || replica.IsAwaited() && replica.RunID == ""
	})
}
