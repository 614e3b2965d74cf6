package config

import (
	"fmt"
	"testing"
)

func TestAdditionsKeepTheImplicitNames(t *testing.T) {
	const cache = "cache: {on_node_down: reroute, nodes: ['h:2', 'h:3', 'h:4']}"
	const free, ofCache = "'127.0.0.1:1'", "{address: '127.0.0.1:2', pool: cache}"
	const named = "{address: '127.0.0.1:3', sentinel_names: [shop]}"
	for _, pool := range []string{"main", "jobs"} {
		own, bound, route := pool+": {nodes: ['h:1']}", "{address: '127.0.0.1:1', pool: "+pool+"}", "{pool: "+pool+"}"
		for _, file := range [][3]string{
			{free + ", " + named, own, ""},
			{named + ", " + free, own, ""},
			{free + ", " + ofCache, own + ", " + cache, route},
			{ofCache + ", " + named + ", " + free, cache + ", " + own, "{prefix: c, pool: cache}, " + route},
			{bound + ", " + ofCache, own + ", " + cache, ""},
			{ofCache + ", " + bound, own + ", " + cache, ""},
			{bound + ", " + ofCache, cache + ", " + own, ""},
		} {
			c := mustParse(t, fmt.Sprintf("topology: {sole_proxy: true}\nlisteners: [%s, %s]\npools: {%s}\nroutes: [%s]", aSentinel, file[0], file[1], file[2]))
			for _, name := range []string{pool, "mymaster"} {
				if c.Listeners[c.SentinelNames()[name]].Address != "127.0.0.1:1" {
					t.Errorf("%q: the names are %v", file, c.SentinelNames())
				}
			}
		}
	}
}

func TestMymasterDoesNotPassToAnotherPoolWhenItsListenerSetsNames(t *testing.T) {
	c := mustParse(t, "listeners: ["+aSentinel+", {address: '127.0.0.1:1', pool: jobs, sentinel_names: [a]}, {address: '127.0.0.1:2', pool: cache}"+jobsAndCache)
	if got := fmt.Sprint(c.SentinelNames()); got != "map[a:1 cache:2]" {
		t.Errorf("the names are %s", got)
	}
}
