package config

import (
	"fmt"
	"strings"
	"testing"
)

func accessFile(settings string) string {
	return "topology: {sole_proxy: true}\npools: {main: {managed: true, auth: {password: hunter2}, tls: true, " + settings + "}}"
}

func TestAddressOnlyInheritsTheSectionsThatItLeavesOut(t *testing.T) {
	p := mustParse(t, accessFile(`nodes: ['a:1'], addresses: [{address: 'A:1', auth: {}}, {address: 'b:1', tls: false}]`)).Pools["main"]
	for address, want := range map[string]string{"a:1": " true", "b:1": "hunter2 false", "c:1": "hunter2 true"} {
		s := p.AccessTo(address)
		if got := fmt.Sprint(s.Auth.Password.Reveal(), " ", s.Secure.On); got != want {
			t.Errorf("%s: got %q, want %q", address, got, want)
		}
	}
}

func TestMistakesInAddressesAndOptionalTLSAreNamed(t *testing.T) {
	for settings, want := range map[string]string{
		`nodes: ['a:1'], addresses: [{address: 'a:1'}]`:                                                    "needs auth, tls or both",
		`nodes: ['a:1'], addresses: [{address: a, auth: {}}]`:                                              "the port is missing",
		`nodes: ['a:1'], addresses: [{address: 'redis://:hunter2@a', auth: {}}]`:                           "not a URL",
		`nodes: ['a:1'], addresses: [{address: 'a:1', auth: {}}, {address: 'A:1', tls: false}]`:            "same as that of addresses[0]",
		`nodes: ['a:1'], addresses: [{address: 'unix:/a', tls: true}]`:                                     "false for a Unix socket",
		`nodes: ['a:1'], discovery: cluster, addresses: [{address: 'a:1', auth: {}}]`:                      "where addresses change",
		`nodes: [{address: 'a:1', replicas: ['b:1']}], addresses: [{address: 'b:1', tls: false}]`:          "with and without TLS",
		`nodes: [{master: a}], discovery: sentinel, sentinel: {addresses: ['s:1'], tls: {optional: true}}`: "only for listeners and the servers",
	} {
		if _, err := Parse("config.yaml", []byte(accessFile(settings))); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q", settings, err, want)
		}
	}
}

func TestEntryOfAddressesOnlyReplacesAPoolWhoseConnectionsNoLongerSuit(t *testing.T) {
	before := mustParse(t, accessFile(`nodes: ['a:1'], addresses: [{address: 'b:1', tls: false}]`))
	for entries, want := range map[string]bool{
		``:                                       false,
		`{address: 'b:1', tls: false, auth: {}}`: false,
		`{address: 'a:1', auth: {password: hunter22}}`:              false,
		`{address: 'a:1', auth: {username: u, password: hunter22}}`: true,
		`{address: 'a:1', tls: false}`:                              true,
	} {
		after := mustParse(t, accessFile(`nodes: ['a:1'], addresses: [`+entries+`]`))
		changes := before.Changes(after)
		if got := before.ReplacedPools(after)["main"]; got != want || len(changes) == 0 || strings.Contains(fmt.Sprint(changes, after.Tree()), "hunter2") {
			t.Errorf("%s: replaced: %v, changes: %v", entries, got, changes)
		}
	}
}
