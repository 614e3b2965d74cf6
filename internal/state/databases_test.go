package state

import (
	"encoding/json"
	"strings"
	"testing"

	"ringmain/router"
)

func TestOnlyPlansWithFurtherDatabasesHaveFormat5(t *testing.T) {
	further := &Hashing{Databases: router.NewDatabases(1)}
	for _, c := range []struct {
		plan   Plan
		format int
	}{
		{Plan{Refuge: 15, Hashing: &Hashing{Databases: router.NewDatabases(0)}}, 1},
		{Plan{Refuge: 15, Hashing: further}, DatabasesFormat},
		{Plan{Refuge: 15, Change: &Change{Server: AllServers, Hashing: further}}, DatabasesFormat},
	} {
		text := c.plan.Encode()
		if p, err := DecodePlan(text); err != nil || p.Format != c.format || strings.Contains(text, "databases") != (c.format > 1) {
			t.Errorf("%s: want format %d: %v", text, c.format, err)
		}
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
		t.Errorf("0.6.0 would misread %s: %v", text, err)
	}
	if read, ok := ParseMarker(text); !ok || read.Databases != m.Databases || read.ID != m.ID || read.Incarnation != m.Incarnation {
		t.Errorf("%s is read as %+v", text, read)
	}
}
