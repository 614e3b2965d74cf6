package state

import (
	"encoding/json"
	"reflect"
	"testing"
)

func TestMarkerWithReplicasIsAnotherRecordTo030(t *testing.T) {
	layout := &Layout{Servers: []Listed{{Name: "a", Address: "a:1", Weight: 1}, {Name: "b", Address: "b:1", Weight: 1, Replicas: "b:2"}}}
	for _, m := range []Marker{
		{Pool: "main", Epoch: 7, Incarnation: "process", Layout: layout, Annex: Annex{ID: "3f9a"}},
		{Pool: "main", Epoch: 7, Incarnation: "process", Layout: layout, Self: 1, Replication: &Replication{Term: 5, Primary: "run"}},
	} {
		text := m.Encode()
		if read, ok := ParseMarker(text); !ok || !reflect.DeepEqual(read, m) {
			t.Errorf("%s is read as %+v, %v", text, read, ok)
		}
		var cover Marker
		if err := json.Unmarshal([]byte(text), &cover); err != nil || cover.Layout != nil || cover.Replication != nil || cover.Placement == "" {
			t.Errorf("%s has more than a cover, or no placement: %v", text, err)
		}
		if _, ok := ParseMarker(m.marshal()); ok {
			t.Errorf("%s is accepted without a cover", m.marshal())
		}
	}
}
