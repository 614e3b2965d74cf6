package config

import (
	"fmt"
	"strings"
	"testing"
)

const (
	aSentinel    = "{address: '127.0.0.1:26379', mode: sentinel}"
	onlyPool     = "]\npools: {main: {nodes: ['h:1']}}"
	jobsAndCache = "]\npools: {jobs: {nodes: ['h:1']}, cache: {nodes: ['h:2']}}"
)

func TestEachSentinelNameStandsForOneListener(t *testing.T) {
	for listeners, want := range map[string]string{
		"'127.0.0.1:1'" + onlyPool: "map[]",
		aSentinel + ", 'unix:/a', '127.0.0.1:1', '127.0.0.1:2'" + onlyPool:                         "map[main:2 mymaster:2]",
		aSentinel + ", '127.0.0.1:1', {address: ':2', allow_open: true}" + onlyPool:                "map[main:2 mymaster:2]",
		aSentinel + ", '127.0.0.1:1', {address: '127.0.0.1:2', sentinel_names: [shop]}" + onlyPool: "map[main:1 mymaster:1 shop:2]",

		aSentinel + ", {address: '127.0.0.1:1', pool: jobs}, {address: '127.0.0.1:2', pool: cache}" + jobsAndCache: "map[cache:2 jobs:1 mymaster:1]",
		aSentinel + ", {address: '127.0.0.1:1', pool: jobs}, {address: 'unix:/a', pool: cache}" + jobsAndCache:     "map[jobs:1 mymaster:1]",
		aSentinel + ", '127.0.0.1:1'" + jobsAndCache + "\nroutes: [{prefix: c, pool: cache}, {pool: jobs}]":        "map[jobs:1 mymaster:1]",
	} {
		if got := fmt.Sprint(mustParse(t, "listeners: ["+listeners).SentinelNames()); got != want {
			t.Errorf("%s\ngot %s, want %s", listeners, got, want)
		}
	}
}

func TestMistakesWithSentinelListenersNameTheCure(t *testing.T) {
	for listeners, want := range map[string]string{
		aSentinel:                 "add one with a port",
		aSentinel + ", 'unix:/a'": "add one with a port",

		"'127.0.0.1:1', {address: 'unix:/a', mode: sentinel}":                                "a Sentinel needs a port",
		"'127.0.0.1:1', {address: ':2', mode: sentinel}":                                     "set allow_open: true",
		"'127.0.0.1:1', {address: '127.0.0.1:2', mode: sentinel, pool: main}":                "leave this out",
		"'127.0.0.1:1', {address: '127.0.0.1:2', mode: sentinel, sentinel_names: [a]}":       "move this to the listener",
		"'127.0.0.1:1', {address: '127.0.0.1:2', mode: sentinel, auth: {username: a}}":       "username requires password",
		"{address: '127.0.0.1:1', agree: true}, " + aSentinel:                                "move it there",
		aSentinel + ", '127.0.0.1:1', {address: '127.0.0.1:2', mode: sentinel, agree: true}": "or on none",
		"{address: '127.0.0.1:1', auth: {password: secret}}":                                 "an account in users",
		"{address: '127.0.0.1:1', sentinel_names: [a]}":                                      "add one with mode: sentinel",
		aSentinel + ", {address: '127.0.0.1:1', sentinel_names: [a, a]}":                     "use each name once",
		aSentinel + ", {address: '127.0.0.1:1', sentinel_names: ['a b']}":                    "visible ASCII",
		aSentinel + ", '127.0.0.1:1', {address: 'unix:/a', sentinel_names: [mymaster]}":      "a listener with a port",
	} {
		if got, c := messagesOf("listeners: [" + listeners + onlyPool); c != nil || !strings.Contains(got, want) {
			t.Errorf("%s\ngot %s, want an error with %q", listeners, got, want)
		}
	}
}

func TestSentinelListenerThatSendsOtherMachinesToLoopbackGetsAWarning(t *testing.T) {
	const open = ", {address: ':2', mode: sentinel, allow_open: true}"
	for listeners, want := range map[string]int{
		"'127.0.0.1:1'" + open:                                    1,
		"{address: '127.0.0.1:1', announce: 'a:1'}" + open:        0,
		"'127.0.0.1:3', {address: ':1', allow_open: true}" + open: 0,
		"'127.0.0.1:1', " + aSentinel:                             0,
	} {
		got := fmt.Sprint(asErrors(mustParse(t, "listeners: ["+listeners+onlyPool).Warnings))
		if strings.Count(got, "or set announce") != want {
			t.Errorf("%s\ngot %s, want %d such warnings", listeners, got, want)
		}
	}
}

func TestUsersDoNotProtectASentinelListener(t *testing.T) {
	const users = "\nusers: [{name: default, password: a long enough secret, access: write}]"
	if _, c := messagesOf("listeners: [':1', {address: ':2', mode: sentinel}" + onlyPool + users); c != nil {
		t.Error("the listener is open without allow_open")
	}
	c := mustParse(t, "listeners: [':1', {address: ':2', mode: sentinel, auth: {password: secret}}, "+aSentinel+onlyPool+users)
	if !c.RequiresLogin(c.Listeners[1]) || c.RequiresLogin(c.Listeners[2]) {
		t.Error("the login of a Sentinel listener does not follow its auth")
	}
}
