package topology

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func planWithReplica(replica Replica) *Plan {
	p := &Plan{Format: replicasFormat, Fleet: "f", Epoch: 3, Servers: three()}
	p.Servers[1].Replication = &Replication{Term: 1, Primary: "p", Replicas: []Replica{replica}}
	return p
}

func TestOnlyPlansWithReplicasAreUnreadableForFormat1(t *testing.T) {
	listed := &Plan{Format: replicasFormat, Servers: three()}
	listed.Servers[0].Replicas = NewAddresses("r")
	for name, p := range map[string]*Plan{
		"none":      {Format: 1, Servers: three()},
		"recorded":  planWithReplica(Replica{Address: "r", State: ReplicaInSync, RunID: "id"}),
		"listed":    listed,
		"announced": {Format: replicasFormat, Servers: three(), Change: &Change{Server: listChange, Next: listed.Servers}},
		"requested": {Format: replicasFormat, Servers: three(), Intent: &ListChange{Action: AddServer, Replicas: "r"}},
	} {
		text := p.encode()
		if err := json.Unmarshal([]byte(text), &Plan{}); (err == nil) != (p.Format == 1) { // as 0.3.0 decodes it
			t.Errorf("%s: %v: %s", name, err, text)
		}
		if back, err := decodePlan(text); err != nil || !reflect.DeepEqual(back, p) {
			t.Errorf("%s: %v: %s is decoded as %+v", name, err, text, back)
		}
	}
}

func TestPlanWithInvalidReplicasIsRefused(t *testing.T) {
	out := Replica{Address: "r", State: ReplicaOut}
	many := planWithReplica(out)
	many.Servers[1].Replication.Replicas = slices.Repeat([]Replica{out}, maxRecordedReplicas+1)
	one := planWithReplica(out).encode()
	for name, text := range map[string]string{
		"no address":    planWithReplica(Replica{State: ReplicaOut}).encode(),
		"unknown state": planWithReplica(Replica{Address: "r", State: "best"}).encode(),
		"no run id":     planWithReplica(Replica{Address: "r", State: ReplicaAwaited}).encode(),
		"too many":      many.encode(),
		"no plan":       "[]",
		"two plans":     strings.Replace(one+one, "][", ",", 1),
	} {
		if _, err := decodePlan(text); err == nil {
			t.Errorf("%s: %s is accepted", name, text)
		}
	}
}
