package admin

import "testing"

func TestRefusedChangeOfServersSpellsOutTheEdit(t *testing.T) {
	for change, edit := range map[ServerChange]string{
		{"add", "d", "[::1]:7004", 1}: `add {name: "d", address: "[::1]:7004"} to pools.main.nodes`,
		{"add", "d", "h:1", 3}:        `add {name: "d", address: "h:1", weight: 3} to pools.main.nodes`,
		{"remove", "d", "", 0}:        `remove node "d" from pools.main.nodes`,
		{"weight", "d", "", 2}:        `set weight: 2 for node "d" in pools.main.nodes`,
		{"move", "d", "h:2", 0}:       `set address: "h:2" for the node with name: "d" in pools.main.nodes`,
	} {
		want := `the servers of pool "main" are in the configuration: ` + edit + ", then run ringmain reload"
		if got := change.EditInstead("main").Error(); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
