package config

import "testing"

func TestLocksReachOnlyThePoolsOfTheirRoutesAndOfBoundListeners(t *testing.T) {
	c := &Config{
		Listeners: []Listener{{}, {Pool: "bound"}},
		Locks:     []Lock{{Keys: "page:*", Mode: ownerMode}, {Keys: "lock:*"}},
		Routes:    []Route{{Prefix: "lock:a", Pool: "some"}, {Prefix: "lo", Pool: "most"}, {Prefix: "page:", Pool: "pages"}, {Pool: "rest"}},
	}
	for pool, want := range map[string]bool{"bound": true, "some": true, "most": true, "pages": false, "rest": false} {
		if got := c.MayRouteLocksTo(pool); got != want {
			t.Errorf("pool %s: %v", pool, got)
		}
	}
}
