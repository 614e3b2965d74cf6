package state

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

func planWithReplica(replica Replica) *Plan {
	p := &Plan{Format: Format, Fleet: "f", Epoch: 3, Servers: threeNodes()}
	p.Servers[1].Replication = &Replication{Term: 1, Primary: "p", Replicas: []Replica{replica}}
	return p
}

func TestEveryPlanStatesThePresentFormat(t *testing.T) {
	for name, p := range map[string]*Plan{
		"cache":    {Format: 1, Refuge: 15, Servers: threeNodes()},
		"durable":  {Servers: threeNodes()},
		"replicas": planWithReplica(Replica{Address: "r", State: ReplicaInSync, RunID: "id"}),
	} {
		text := p.Encode()
		if !strings.HasPrefix(text, `[{"format":6,`) || strings.Contains(text, `"allowed":3`) != (name != "cache") {
			t.Errorf("%s: %s", name, text)
		}
		p.Format = Format
		if back, err := DecodePlan(text); err != nil || !reflect.DeepEqual(back, p) {
			t.Errorf("%s: %v: %s is decoded as %+v", name, err, text, back)
		}
	}
}

func TestPlanWithInvalidReplicasIsRefused(t *testing.T) {
	out := Replica{Address: "r", State: ReplicaOut}
	many := planWithReplica(out)
	many.Servers[1].Replication.Replicas = slices.Repeat([]Replica{out}, MaxRecordedReplicas+1)
	one := planWithReplica(out).Encode()
	for name, text := range map[string]string{
		"no address":    planWithReplica(Replica{State: ReplicaOut}).Encode(),
		"unknown state": planWithReplica(Replica{Address: "r", State: "best"}).Encode(),
		"no run id":     planWithReplica(Replica{Address: "r", State: ReplicaAwaited}).Encode(),
		"too many":      many.Encode(),
		"no plan":       "[]",
		"two plans":     strings.Replace(one+one, "][", ",", 1),
	} {
		if _, err := DecodePlan(text); err == nil {
			t.Errorf("%s: %s is accepted", name, text)
		}
	}
}

func threeNodes() (servers []Planned) {
	for _, name := range []string{"x", "y", "z"} {
		servers = append(servers, Planned{Listed: Listed{Name: name, Address: name, Weight: 1}})
	}
	return servers
}
