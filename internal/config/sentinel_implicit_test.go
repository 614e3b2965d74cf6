package config

import (
	"fmt"
	"strings"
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

// withTwoPools returns a configuration with a listener for the pool shop and then one for another pool. pools has their order.
func withTwoPools(t *testing.T, other string, pools ...any) *Config {
	return mustParse(t, "listeners: ["+aSentinel+", {address: '127.0.0.1:1', pool: shop}, {address: '127.0.0.1:2', pool: "+other+"}]\n"+
		fmt.Sprintf("pools: {%s: {nodes: ['h:1']}, %s: {nodes: ['h:2']}}", pools...))
}

func TestMymasterStaysWithTheFirstListenerAndWarnsOfDoubt(t *testing.T) {
	for c, warns := range map[*Config]bool{
		withTwoPools(t, "cache", "cache", "shop"): true,
		withTwoPools(t, "main", "shop", "main"):   true,
		withTwoPools(t, "cache", "shop", "cache"): false,
	} {
		if c.SentinelNames()["mymaster"] != 1 || strings.Contains(fmt.Sprint(c.Warnings), "mymaster") != warns {
			t.Errorf("%v: the names are %v, with the warnings %v", c.PoolOrder, c.SentinelNames(), c.Warnings)
		}
	}
}

func TestImplicitNameMustNotPassToAnotherPool(t *testing.T) {
	before, next := withTwoPools(t, "jobs", "shop", "jobs"), withTwoPools(t, "jobs", "shop", "jobs")
	next.Listeners[1], next.Listeners[2] = next.Listeners[2], next.Listeners[1]
	if err := before.CheckImplicitNames(next); !strings.Contains(fmt.Sprint(err), "pool jobs instead of shop") {
		t.Errorf("with another order: %v", err)
	}
	next.Listeners[1].SentinelNames = []string{"mymaster"}
	if err := before.CheckImplicitNames(next); err != nil {
		t.Errorf("with sentinel_names: %v", err)
	}
	next.Listeners[1].SentinelNames, next.Listeners = nil, next.Listeners[:2]
	if err := before.CheckImplicitNames(next); err != nil {
		t.Errorf("without the former pool: %v", err)
	}
}

func TestImplicitNameMustNotPassToAListenerThatRefusesItsClients(t *testing.T) {
	for _, test := range []struct{ present, added, want string }{
		{"; sentinel", "TLS pool=main", "refuses clients without TLS: set sentinel_names: [main, mymaster]"},
		{"BOTH; sentinel BOTH", "TLS OPEN", "refuses clients without TLS"},
		{"TLS; sentinel", "pool=main", "refuses clients with TLS"},
		{"TLS; sentinel TLS", "CERT pool=main", "refuses clients without a certificate"},
		{"names=a; TLS; sentinel TLS", "pool=main", "refuses clients with TLS"},

		{"; sentinel", "pool=main", "<nil>"},
		{"; sentinel", "BOTH pool=main", "<nil>"},
		{"; sentinel", "TLS pool=main names=main,mymaster", "<nil>"},
		{"names=main,mymaster; sentinel", "TLS pool=main", "<nil>"},
		{"TLS; sentinel TLS", "pool=main", "<nil>"},
	} {
		present := strings.Split(test.present, ";")
		err := withListeners(t, present...).CheckImplicitNames(withListeners(t, append(present, test.added)...))
		if !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%+v: got %v", test, err)
		}
	}
	before, next := withListeners(t, "", "TLS", "sentinel"), withListeners(t, "", "TLS", "sentinel")
	next.Listeners = next.Listeners[1:]
	if err := before.CheckImplicitNames(next); err != nil {
		t.Errorf("without the former listener: %v", err)
	}
}

func TestMymasterStaysWithACacheOnlyIfTheListenerOfMainWasAppended(t *testing.T) {
	const cache, durable = "{address: '127.0.0.1:1', pool: cache}", "{address: '127.0.0.1:2', pool: main}"
	for listeners, want := range map[[3]string]string{
		{cache, aSentinel, durable}: "cache",
		{cache, durable, aSentinel}: "main",
		{aSentinel, cache, durable}: "main",
		{durable, aSentinel, cache}: "main",
	} {
		c := mustParse(t, "topology: {sole_proxy: true}\nlisteners: ["+strings.Join(listeners[:], ", ")+"]\n"+
			"pools: {cache: {on_node_down: reroute, nodes: ['h:2', 'h:3', 'h:4']}, main: {nodes: ['h:1']}}")
		if got := c.Listeners[c.SentinelNames()["mymaster"]].Pool; got != want || !strings.Contains(fmt.Sprint(c.Warnings), "mymaster") {
			t.Errorf("%q: mymaster stands for pool %s, with the warnings %v", listeners, got, c.Warnings)
		}
	}
}
