package app

import (
	"testing"

	"ringmain/internal/config"
	"ringmain/internal/pools/follow"
)

// Two processes may serve at the same time only if they find every key in the same place, and if neither has something that
// only one process may have.
func TestWhenTwoProcessesMayServe(t *testing.T) {
	parse := func(text string) *config.Config {
		t.Helper()
		cfg, err := config.Parse("test", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		return cfg
	}
	const nodes = "nodes: [{name: a, address: '10.0.0.1:1'}, {name: b, address: '10.0.0.2:1'}, {name: c, address: '10.0.0.3:1'}]"
	before := parse("pools: {main: {" + nodes + "}}")
	for text, want := range map[string]bool{
		"pools: {main: {" + nodes + "}}":                                                                                                       true,
		"limits: {clients: 5}\npools: {main: {" + nodes + ", timeouts: {request: 2s}}}":                                                        true,
		"pools: {main: {" + nodes + ", hash: murmur}}":                                                                                         false,
		"pools: {main: {" + nodes + ", database: 3}}":                                                                                          false,
		"pools: {main: {nodes: [{name: a, address: '10.0.0.1:1'}]}}":                                                                           false,
		"pools: {main: {" + nodes + "}, x: {nodes: ['10.0.0.4:1']}}\nroutes: [{pool: main}, {prefix: 'x:', pool: x}]":                          false,
		"pools: {main: {" + nodes + "}}\nquorums: {q: {nodes: ['10.0.0.4:1', '10.0.0.5:1', '10.0.0.6:1']}}\nlocks: [{keys: 'l:*', quorum: q}]": false,
		"pools: {main: {" + nodes + ", on_node_down: reroute}}\ntopology: {sole_proxy: true}":                                                  false,
		"pools: {main: {" + nodes + ", on_node_down: reroute}}\ntopology: {store: etcd, etcd: {endpoints: ['10.0.0.4:1']}}":                    false, // only the new process has a refuge
		"pools: {main: {embedded: 3}}":                                                                                                         false,
	} {
		next := parse(text)
		if got := !mustBeAlone(next) && sharedSettings(next) == sharedSettings(before); got != want {
			t.Errorf("both may serve: %v, want %v, with %s", got, want, text)
		}
	}
	for text, want := range map[string]bool{
		"pools: {main: {" + nodes + ", on_node_down: reroute}}\ntopology: {sole_proxy: true}":                               true,
		"pools: {main: {" + nodes + ", on_node_down: reroute}}\ntopology: {store: etcd, etcd: {endpoints: ['10.0.0.4:1']}}": false,
		"pools: {main: {embedded: 3}}": true,
	} {
		if got := mustBeAlone(parse(text)); got != want {
			t.Errorf("must be alone: %v, want %v, with %s", got, want, text)
		}
	}
}

// An old process that cannot read the new file sends no badge. The test also fails if the hash of sharedSettings changes.
func TestUncheckedUpgradeMustNotMoveKeys(t *testing.T) {
	parse := func(more string) *config.Config {
		t.Helper()
		cfg, err := config.Parse("test", []byte("quorums: {q: {nodes: ['10.0.0.4:1', '10.0.0.5:1', '10.0.0.6:1']}}\nlocks: [{keys: 'l:*', quorum: q}]\n"+
			"pools: {main: {nodes: ['10.0.0.1:1', '10.0.0.2:1']"+more))
		if err != nil {
			t.Fatal(err)
		}
		return cfg
	}
	const same, moved, user = ", timeouts: {request: 2s}}}", ", hash: murmur}}", "}}\nusers: [{name: ann, password: a-long-password, access: read}]"
	if got := sharedSettings(parse(same)); got != "790744058f67df067eb27ef5cc573574" {
		t.Errorf("the hash of the settings is %s", got)
	}
	present, checked := offer{Placement: follow.PlacementOf(parse("}}"))}, offer{Badge: ":abc:1"}
	for _, c := range []struct {
		offer   offer
		change  string
		allowed bool
	}{
		{present, same, true}, {present, user, true}, {present, moved, false},
		{checked, moved, true},
	} {
		if err := c.offer.allows(parse(c.change)); (err == nil) != c.allowed {
			t.Errorf("%+v with %s: %v", c.offer, c.change, err)
		}
	}
}
