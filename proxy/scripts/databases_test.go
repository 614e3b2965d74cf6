package scripts

import (
	"testing"

	"ringmain/router"
)

func TestScriptThatNamesADatabaseDoesNotRunInARefuge(t *testing.T) {
	for call, want := range map[string]bool{
		"'SELECT', 1": true, "'move', KEYS[1], 1": true, "'copy', KEYS[1], KEYS[2], 'DB', 1": true,
		"'copy', KEYS[1], KEYS[2]": false, "'get', select(1, KEYS[1])": false,
	} {
		if got := analyse("redis.call(" + call + ")").leavesDatabase; got != want {
			t.Errorf("%s: got %v", call, got)
		}
	}
	for _, databases := range []router.Databases{0, router.NewDatabases(1)} {
		snapshot, err := router.New(1, []router.Pool{{Name: "p", Refuge: 15, Databases: databases, Servers: []router.Server{{Name: "a", Weight: 1}}}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		atHome, inRefuge := MayLeaveDatabase(snapshot, router.Place{}), MayLeaveDatabase(snapshot, router.Place{Rerouted: true})
		if !atHome || inRefuge != (databases == 0) {
			t.Errorf("with %v, it may run at home: %v, and in a refuge: %v", databases, atHome, inRefuge)
		}
	}
}
