package topology

import (
	"encoding/json"
	"reflect"
	"testing"
)

func TestMarkerWithReplicasIsAnotherRecordTo030(t *testing.T) {
	layout := &Layout{Servers: []Listed{{Name: "a", Address: "a:1", Weight: 1}, {Name: "b", Address: "b:1", Weight: 1, Replicas: "b:2"}}}
	for _, m := range []marker{
		{Pool: "main", Epoch: 7, Incarnation: "process", Layout: layout, annex: annex{id: "3f9a"}},
		{Pool: "main", Epoch: 7, Incarnation: "process", Layout: layout, Self: 1, Replication: &Replication{Term: 5, Primary: "run"}},
	} {
		text := m.encode()
		if read, ok := parseMarker(text); !ok || !reflect.DeepEqual(read, m) {
			t.Errorf("%s is read as %+v, %v", text, read, ok)
		}
		var cover marker
		if err := json.Unmarshal([]byte(text), &cover); err != nil || cover.Layout != nil || cover.Replication != nil || cover.Placement == "" {
			t.Errorf("%s has more than 0.3.0 knows, or no placement: %v", text, err)
		}
		if _, ok := parseMarker(m.json()); ok {
			t.Errorf("%s is accepted without a cover", m.json())
		}
	}
}
