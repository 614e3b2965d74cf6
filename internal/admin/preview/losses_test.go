package preview

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/config"
)

func TestSaysWhatClientsLoseAndNothingElse(t *testing.T) {
	const running = `
listeners:
- {address: '127.0.0.1:1'}
- {address: '127.0.0.1:2', pool: cache}
- {address: '127.0.0.1:3', mode: sentinel, accept_users: true, auth: {password: own}}
users: [{name: ann, password: one, access: read}, {name: bob, password: two, previous_password: two, access: read}]
routes: [{pool: main}]
pools: {main: {nodes: ['h:1']}, cache: {nodes: ['h:2']}}
`
	for _, test := range []struct{ from, to, want string }{
		{"password: one", "password: new, previous_password: one", ""},
		{"password: own", "password: new, previous_password: own", ""},
		{", previous_password: two", "", ""},
		{"listeners:", "listeners:\n- {address: '127.0.0.1:4', sentinel_names: [shop]}", ""},
		{"127.0.0.1:2", "127.0.0.1:4", "listener: Ringmain no longer listens on 127.0.0.1:2"},
		{"password: one", "password: new", "login: To log in as ann, clients need the new"},
		{"password: own", "password: new", "login: To log in as default on the Sentinel listener 127.0.0.1:3,"},
		{", auth: {password: own}", "", "login: Clients lose the login of default on"},
		{"accept_users: true", "accept_users: false", "login: Clients of 127.0.0.1:3 can no longer log in as ann and bob."},
		{"name: ann", "name: eve", "login: Clients that are logged in as ann are"},
		{"name: ann", "name: ann, pool: cache", "login: Clients of 127.0.0.1:1 can no longer log in as ann."},
		{"0.1:1'", "0.1:1', sentinel_names: [main]", "sentinel_name: Sentinel clients no longer find mymaster."},
		{"pool: cache", "pool: cache, sentinel_names: [cache, mymaster]", "sentinel_name: Sentinel clients of mymaster get other data: pool cache instead of main."},
	} {
		got := of(t, running, strings.Replace(running, test.from, test.to, 1)).Costs
		if len(got) != min(1, len(test.want)) || len(got) == 1 && !strings.HasPrefix(got[0].Kind+": "+got[0].Text, test.want) {
			t.Errorf("%q to %q costs %v, want %q", test.from, test.to, got, test.want)
		}
	}
}

func TestSaysWhichVariantsASentinelNameLoses(t *testing.T) {
	secure := config.ListenerTLS{On: true}
	all := []config.Listener{
		{Address: "127.0.0.1:1"}, // takes the variants of shop
		{Address: "127.0.0.1:2", SentinelNames: []string{"shop"}},
		{Address: "127.0.0.1:3", Mode: config.ModeReplica},
		{Address: "127.0.0.1:4", Secure: secure},
		{Address: "127.0.0.1:5", Secure: secure, Mode: config.ModeReplica},
		{Address: "127.0.0.1:6", Secure: secure, Mode: config.ModeSentinel},
	}
	current, next := parse(t, "pools: {main: {nodes: ['h:1']}}"), parse(t, "pools: {main: {nodes: ['h:1']}}")
	current.Listeners = all[1:]
	for name, test := range map[string]struct {
		listeners    []config.Listener
		tls, replica bool
	}{
		"a listener at the end":       {slices.Concat(all[1:], all[:1]), false, false},
		"a listener at the beginning": {all, true, true},
		"no plain replica":            {slices.Concat(all[1:2], all[3:]), false, true},
		"no master with TLS":          {slices.Concat(all[1:3], all[5:]), true, false},
		"no replica with TLS":         {slices.Concat(all[1:4], all[5:]), false, true},
	} {
		next.Listeners = test.listeners
		got := fmt.Sprint(Losses(current, next))
		if strings.Contains(got, "shop lose their listener with TLS") != test.tls || strings.Contains(got, "shop lose their replica") != test.replica {
			t.Errorf("%s costs %s", name, got)
		}
	}
	current.Listeners, next.Listeners = slices.Concat(all[1:3], all[5:]), slices.Concat(all[1:4], all[5:])
	if got := Losses(current, next); len(got) > 0 {
		t.Errorf("a first master with TLS costs %v", got)
	}
}
