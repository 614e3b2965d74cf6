package config

import (
	"fmt"
	"net/url"
	"reflect"
	"strings"
	"testing"
)

func TestURLsOfServices(t *testing.T) {
	for text, want := range map[string]serverURL{
		"redis://h":                         {"h:6379", "", "", -1, false},
		" REDISS://u:p@h.example:6380/3\n":  {"h.example:6380", "u", "p", 3, true},
		"valkeys://default:p@10.0.0.1:1/":   {"10.0.0.1:1", "", "p", -1, true},
		"redis://p@h/0":                     {"h:6379", "", "p", 0, false},
		"redis://:@h":                       {"h:6379", "", "", -1, false},
		"redis://u%40x:%2C%3F%25%ff@[::1]":  {"[::1]:6379", "u@x", ",?%\xff", -1, false},
		"redis://:a/b+c=#@:d@[::1]:7/1":     {"[::1]:7", "", "a/b+c=#@:d", 1, false},
		"redis://[fe80::1%25eth0]:7000/015": {"[fe80::1%eth0]:7000", "", "", 15, false},
	} {
		if got, err := parseURL(text); err != nil || got != want {
			t.Errorf("%q: got %+v, %v, want %+v", text, got, err, want)
		}
	}
}

func TestWrongURLsAreRefusedWithoutTheirPassword(t *testing.T) {
	for pool, want := range map[string]string{
		"nodes: ['http://:hunter2@h']":                              "must begin with redis://",
		"nodes: ['unix://:hunter2@/a.sock']":                        "cannot have a login",
		"nodes: ['unix:///a.sock?password=hunter2']":                "cannot have a login",
		"nodes: ['redis://:hunter2@']":                              "no valid host",
		"nodes: [redis://u:a,hunter2,b@h]":                          "%2C",
		"nodes: ['redis://:hunter2@h:0']":                           "no valid host",
		"nodes: ['redis://:hunter2@::1']":                           "in brackets",
		"nodes: ['redis://:$HUNTER2@h/-1']":                         "number of a database",
		"nodes: ['redis://:hunter2%@h']":                            "%25",
		"nodes: ['redis://hunter2:@h']":                             "no password",
		"nodes: ['redis://h:1?password=a@hunter2']":                 "has parameters",
		"nodes: ['redis://:hunter2@a,redis://:hunter2@b']":          "several URLs",
		"nodes: ['redis://:hunter2@a', 'redis://:hunter22@b']":      "nodes[1].address: the URL has another login",
		"nodes: ['redis://:hunter2@a', 'redis://b']":                "another login",
		"nodes: ['redis://a', 'rediss://b']":                        "another scheme",
		"nodes: ['redis://a/1', 'redis://b']":                       "another database than the first",
		"nodes: ['redis://a/1'], database: 2":                       "another database than pools.main.database",
		"nodes: ['redis://a'], tls: true":                           "contradicts pools.main.tls",
		"nodes: ['rediss://a'], tls: false":                         "contradicts pools.main.tls",
		"nodes: ['redis://:hunter2@a'], auth: {password: x}":        "and so has pools.main.auth",
		"nodes: ['redis://:hunter2@a', 'redis://:hunter2@a:6379/']": "is the same as",
	} {
		_, err := Parse("f", []byte("pools: {main: {"+pool+"}}"))
		if all, _ := err.(Problems); len(all) != 1 || all[0].Line != 1 || !strings.Contains(err.Error(), want) || strings.Contains(strings.ToLower(err.Error()), "hunter2") {
			t.Errorf("%s: got %v, want %s", pool, err, want)
		}
	}
}

func TestURLsEqualTheSettingsThatTheyStandFor(t *testing.T) {
	t.Setenv("RINGMAIN_TEST_ADDRESS", "rediss://u:hunter2@a/2\n")
	const long = "pools: {main: {nodes: ['a:6379'], database: 2, tls: true, auth: {username: u, password: hunter2}}}"
	const quorum = "pools: {main: {embedded: 1}}\nlocks: [{keys: 'l:*', quorum: q}]\nquorums: {q: {%s}}"
	for text, same := range map[string]string{
		"pools: {main: {nodes: [rediss://u:hunter2@a/2]}}":                                            long,
		"pools:\n  main:\n    nodes: ${RINGMAIN_TEST_ADDRESS}":                                        long,
		"pools: {main: {nodes: ['rediss://a'], database: 2, auth: {username: u, password: hunter2}}}": long,
		"pools: {main: {nodes: [{address: redis://a, replicas: [redis://b:1]}]}}":                     "pools: {main: {nodes: [{address: 'a:6379', replicas: ['b:1']}]}}",
		fmt.Sprintf(quorum, "nodes: [rediss://:hunter2@a:6379, b:1, rediss://:hunter2@c:1/0]"):        fmt.Sprintf(quorum, "nodes: ['a:6379', 'b:1', 'c:1'], tls: true, auth: {password: hunter2}"),
	} {
		got, err := Parse("f", []byte(text))
		want, errWant := Parse("f", []byte(same))
		if err != nil || errWant != nil {
			t.Errorf("%s: %v, %v", text, err, errWant)
			continue
		}
		warned := strings.Contains(fmt.Sprint(got.Warnings), "is in the file itself")
		if warned != strings.Contains(text, "hunter2") || strings.Contains(fmt.Sprint(got.Tree(), got.Warnings), "hunter2") {
			t.Errorf("%s: shows %v, and warns %v", text, got.Tree(), got.Warnings)
		}
		expectSame(t, got, want)
	}
}

func expectSame(t *testing.T, got, want *Config) {
	t.Helper()
	got.Warnings, want.Warnings = nil, nil
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %v\nwant %v", got.Tree(), want.Tree())
	}
}

func TestTextOfFlagsIsAnEquivalentFile(t *testing.T) {
	t.Setenv(ClientPasswordVariable, "hunter2")
	t.Setenv(serverPasswordVariable, "hunter2,")
	for _, in := range []Inline{
		{Listen: "unix:/tmp/${x}"},
		{Nodes: []string{"rediss://u%22:hunter2%2C@[::1]/2", "b:1"}, Listen: ":1", Admin: "[::1]:2", Login: true},
		{Nodes: []string{"redis://a", "redis://b"}, Listen: "0.0.0.0:1", AllowOpen: true, Cluster: true},
	} {
		got, err := in.Load()
		if err != nil {
			t.Fatal(err)
		}
		text := InlineText(got)
		want, err := Parse("f", []byte(text))
		if err != nil || strings.Contains(text, "hunter2") {
			t.Fatalf("%s%v", text, err)
		}
		want.URLs = got.URLs // only flags lead to a plan
		expectSame(t, got, want)
	}
}

func FuzzURL(f *testing.F) {
	f.Add("rediss://u:p%2C@[::1]:6380/0", "user", "p@/:?%,")
	f.Add("redis://h", "", "\xff")
	f.Fuzz(func(t *testing.T, text, username, password string) {
		if u, err := parseURL(text); err == nil {
			if err := CheckServer("a", u.address); err != nil || strings.Contains(u.address, "@") {
				t.Errorf("%q has the address %q (%v)", text, u.address, err)
			}
		}
		if password == "" || username == "default" {
			return
		}
		written := url.URL{Scheme: "rediss", User: url.UserPassword(username, password), Host: "[::1]:1", Path: "/2"}
		if got, err := parseURL(written.String()); err != nil || got != (serverURL{"[::1]:1", username, password, 2, true}) {
			t.Errorf("%s: %+v, %v", &written, got, err)
		}
	})
}
