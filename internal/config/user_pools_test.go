package config

import (
	"strings"
	"testing"
)

const twoPools = `
pools:
  a: {nodes: ['h:1']}
  b: {nodes: ['h:2']}
listeners:
  - {address: '0.0.0.0:1', pool: a}
  - {address: '127.0.0.1:2', pool: b}
`

func TestAccountsCanBeLimitedToAPool(t *testing.T) {
	c, err := Parse("f", []byte(twoPools+`users:
  - {name: default, password: x, access: write, pool: a}
  - {name: default, password: y, access: write, pool: b}
  - {name: admin, password: z, access: admin}
`))
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []bool{true, false, true} {
		if got := c.Users[i].ValidFor("a"); got != want {
			t.Errorf("users[%d] is valid for pool a: %v", i, got)
		}
	}
	if !c.Users[2].ValidFor("") || c.Users[0].ValidFor("") {
		t.Error("listeners that are bound to no pool take accounts for one, or refuse those for all")
	}
}

func TestInvalidPoolsOfAccountsAreReported(t *testing.T) {
	for users, want := range map[string]string{
		"[{name: u, password: x, access: read, pool: c}]":                                                    `users[0].pool: there is no pool "c"`,
		"[{name: u, password: x, access: read, pool: a}, {name: u, password: y, access: read, pool: a}]":     `users[1].name: "u" is also the name of users[0]`,
		"[{name: u, password: x, access: read}, {name: u, password: y, access: read, pool: a}]":              `users[1].name: "u" is also the name of users[0]`,
		"[{name: u, password: x, access: read, pool: a}, {name: u, password: y, access: read}]":              `users[1].name: "u" is also the name of users[0]`,
		"[{name: u, password: x, access: read, pool: b}]":                                                    `listeners[0].address: other machines could connect to "0.0.0.0:1" without a login`,
		"[{name: u, password: x, access: read, pool: a}]\nroutes: [{pool: a}]\nlisteners: [{address: ':1'}]": `users[0].pool: no listener has pool "a"`,
		"[{name: u, password: x, access: read, pool: a}]\nroutes: [{pool: a}]\nlisteners: [{address: ':1', pool: a}, {address: 'localhost:2'}]": "listeners[1]: has no pool, " +
			"so its clients could reach all keys without a login",
	} {
		text := twoPools
		if strings.Contains(users, "listeners:") {
			text, _, _ = strings.Cut(text, "listeners:")
		}
		if _, err := Parse("f", []byte(text+"users: "+users+"\n")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s:\n got %v\nwant %s", users, err, want)
		}
	}
}
