package state

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func planWithReplica(replica Replica) *Plan {
	p := &Plan{Format: ReplicasFormat, Fleet: "f", Epoch: 3, Servers: threeNodes()}
	p.Servers[1].Replication = &Replication{Term: 1, Primary: "p", Replicas: []Replica{replica}}
	return p
}

func TestOnlyPlansWithReplicasAreUnreadableForFormat1(t *testing.T) {
	listed := &Plan{Format: ReplicasFormat, Servers: threeNodes()}
	listed.Servers[0].Replicas = NewAddresses("r")
	for name, p := range map[string]*Plan{
		"none":      {Format: 1, Servers: threeNodes()},
		"recorded":  planWithReplica(Replica{Address: "r", State: ReplicaInSync, RunID: "id"}),
		"listed":    listed,
		"announced": {Format: ReplicasFormat, Servers: threeNodes(), Change: &Change{Server: AllServers, Next: listed.Servers}},
		"requested": {Format: ReplicasFormat, Servers: threeNodes(), Intent: &ListChange{Action: AddServer, Replicas: "r"}},
	} {
		text := p.Encode()
		if err := json.Unmarshal([]byte(text), &Plan{}); (err == nil) != (p.Format == 1) { // as 0.3.0 decodes it
			t.Errorf("%s: %v: %s", name, err, text)
		}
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
