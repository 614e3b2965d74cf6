package state

import (
	"encoding/json"
	"strings"
	"testing"

	"ringmain/router"
)

func TestPlanNeedsARefugeForEachDatabase(t *testing.T) {
	further := &Hashing{Databases: router.NewDatabases(1)}
	if p, err := DecodePlan((&Plan{Refuge: 15, Hashing: further}).Encode()); err != nil || p.Hashing.Databases != further.Databases {
		t.Errorf("%+v, %v", p, err)
	}
	if _, err := DecodePlan((&Plan{Refuge: 2, Hashing: further}).Encode()); err == nil {
		t.Error("database 1 may be its own refuge")
	}
}

func TestMarkerWithFurtherDatabasesIsCovered(t *testing.T) {
	m := Marker{Pool: "main", Epoch: 3, Incarnation: "control-2", RunID: "run", Servers: []string{"a h:1"}, Databases: router.NewDatabases(1)}
	m.ID = "id"
	text := m.Encode()
	var cover Marker
	if err := json.Unmarshal([]byte(text), &cover); err != nil || cover.RunID != "" || !strings.HasPrefix(cover.Incarnation, "control-") {
		t.Errorf("%s is no cover: %v", text, err)
	}
	if read, ok := ParseMarker(text); !ok || read.Databases != m.Databases || read.ID != m.ID || read.Incarnation != m.Incarnation {
		t.Errorf("%s is read as %+v", text, read)
	}
}
