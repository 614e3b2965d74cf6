package admin

import (
	"testing"

	"ringmain/internal/api"
)

func TestRefusedChangeOfServersSpellsOutTheEdit(t *testing.T) {
	for change, edit := range map[*api.ServerChange]string{
		{Action: "add", Name: "d", Address: "[::1]:7004", Weight: 1}:      `add {name: "d", address: "[::1]:7004"} to pools.main.nodes`,
		{Action: "add", Name: "d", Address: "h:1", Weight: 3}:             `add {name: "d", address: "h:1", weight: 3} to pools.main.nodes`,
		{Action: "replicas", Name: "d", Replicas: []string{"h:1", "h:2"}}: `give node "d" in pools.main.nodes its present primary as address, and replicas: ["h:1", "h:2"]`,
		{Action: "remove", Name: "d", Address: "", Weight: 0}:             `remove node "d" from pools.main.nodes`,
		{Action: "weight", Name: "d", Address: "", Weight: 2}:             `set weight: 2 for node "d" in pools.main.nodes`,
		{Action: "move", Name: "d", Address: "h:2", Weight: 0}:            `set address: "h:2" for the node with name: "d" in pools.main.nodes`,
	} {
		want := `the servers of pool "main" are in the configuration: ` + edit + ", then run ringmain reload"
		if got := change.EditInstead("main").Error(); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}
