package preview

import (
	"strings"
	"testing"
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
