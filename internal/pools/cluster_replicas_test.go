package pools

import (
	"reflect"
	"testing"

	"ringmain/internal/pools/discovery"
	"ringmain/router"
)

func TestReplicasOfAClusterReadForTheirPrimary(t *testing.T) {
	snapshot, err := router.New(1, []router.Pool{{Name: "main", Cluster: true, Slots: discovery.MaxAddresses, Servers: []router.Server{{Name: "h:1", Weight: 1}}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	const first = 1000 // index of the first replica slot
	for _, withPrimary := range []bool{false, true} {
		c := &clusterNodes{slots: discovery.NewSlots(discovery.MaxAddresses), replicas: &clusterReplicas{discovery.NewSlots(maxClusterReplicas), first, withPrimary}}
		expect := func(what string, m *discovery.ClusterMap, joined []string, left []string, want map[int][]int32) {
			t.Helper()
			if _, err := c.assign(snapshot, m); err != nil {
				t.Fatal(err)
			}
			change, readers := c.assignReplicas(snapshot, m)
			var names []string
			for _, r := range change.joined {
				names = append(names, r.Name)
			}
			got := map[int][]int32{}
			for i, list := range readers {
				if len(list) > 0 {
					got[i] = list
				}
			}
			if withPrimary {
				for i := range want {
					want[i] = append(want[i], int32(i))
				}
			}
			if !reflect.DeepEqual(names, joined) || !reflect.DeepEqual(change.leftNames, left) || !reflect.DeepEqual(got, want) {
				t.Errorf("%s: %v joined, %v have left, and the readers are %v, want %v", what, names, change.leftNames, got, want)
			}
		}
		m := &discovery.ClusterMap{Primaries: []string{"h:1", "h:2"}, Replicas: []discovery.ClusterReplica{{Address: "h:3", Primary: 0}, {Address: "h:4", Primary: 1}, {Address: "h:5", Primary: 0}}}
		expect("at first", m, []string{"h:1/h:3", "h:2/h:4", "h:1/h:5"}, nil, map[int][]int32{0: {first, first + 2}, 1: {first + 1}})
		expect("without a change", m, nil, nil, map[int][]int32{0: {first, first + 2}, 1: {first + 1}})
		m = &discovery.ClusterMap{Primaries: []string{"h:1", "h:4"}, Replicas: []discovery.ClusterReplica{{Address: "h:2", Primary: 1}, {Address: "h:5", Primary: 0}}}
		expect("after a failover", m, []string{"h:4/h:2"}, []string{"h:1/h:3", "h:2/h:4"}, map[int][]int32{0: {first + 2}, 2: {first + 3}})
	}
}
