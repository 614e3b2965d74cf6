package copies

import (
	"testing"

	"ringmain/internal/config"
)

func TestPoolThatTakesKeysOfPresentClientsIsNotOnlyAdded(t *testing.T) {
	load := func(text string) *config.Config {
		c, err := config.Parse("config.yaml", []byte("listeners: [{address: '127.0.0.1:9', mode: sentinel}, "+text))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	now := load("'127.0.0.1:1']\npools: {main: {nodes: ['h:1']}}")
	for _, test := range []struct {
		listeners, routes string
		want              bool
	}{
		{"'127.0.0.1:1', {address: '127.0.0.1:2', pool: cache}", "", true},
		{"'127.0.0.1:1'", "{prefix: c, pool: cache}", false},
		{"'127.0.0.1:2', {address: '127.0.0.1:1', pool: cache}", "", false},
		{"'127.0.0.1:1', {address: '127.0.0.1:2', pool: cache, sentinel_names: [mymaster]}", "", false},
	} {
		next := load(test.listeners + "]\nroutes: [{pool: main}, " + test.routes + "]\npools: {main: {nodes: ['h:1']}, cache: {nodes: ['h:2']}}")
		if isOnlyAdded(now, next, "cache") != test.want {
			t.Errorf("%+v: got the opposite", test)
		}
	}
}
