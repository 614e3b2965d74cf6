package config

import "testing"

func TestOwnHealthChecksTurnRerouteAfterOffUnlessItIsSet(t *testing.T) {
	for health, want := range map[string]Duration{
		"{}": 400 * Millisecond, "{hold: 2s, rise: 3}": 400 * Millisecond,
		"{fall: 3}": 0, "{interval: 2s}": 0, "{timeout: 1s}": 0, "{reroute_after: 0s}": 0,
		"{fall: 10, reroute_after: 1s}": Second,
	} {
		cfg, err := Parse("test", []byte("topology: {sole_proxy: true}\npools:\n  main:\n    on_node_down: reroute\n"+
			"    nodes: ['127.0.0.1:1', '127.0.0.1:2']\n    health: "+health+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		if got := cfg.Pools["main"].Health.RerouteAfter; got != want {
			t.Errorf("with %s, reroute_after is %v, want %v", health, got, want)
		}
	}
}
