package config

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func TestMergeKeysInsertTheirMappings(t *testing.T) {
	got := mustParse(t, `
x-timeouts: &timeouts {request: 2s, slow: 9s}
.health: &health
  health: {fall: 7}
  reads: any
pools:
  main: &main
    <<: *health
    nodes: &nodes ["127.0.0.1:7001", {name: b, address: "127.0.0.1:7002", weight: 2}]
    timeouts: *timeouts
    reads: primary
  other:
    <<: [*main, *health]
    timeouts: {<<: *timeouts, slow: 5s}
    database: !!int 1
  third: {database: 2, nodes: *nodes}
routes: [{prefix: "o:", pool: other}, {prefix: "t:", pool: third}, {pool: main}]
`)
	want := mustParse(t, `
pools:
  main:
    nodes: ["127.0.0.1:7001", {name: b, address: "127.0.0.1:7002", weight: 2}]
    timeouts: {request: 2s, slow: 9s}
    health: {fall: 7}
  other:
    nodes: ["127.0.0.1:7001", {name: b, address: "127.0.0.1:7002", weight: 2}]
    timeouts: {request: 2s, slow: 5s}
    health: {fall: 7}
    database: 1
  third:
    database: 2
    nodes: ["127.0.0.1:7001", {name: b, address: "127.0.0.1:7002", weight: 2}]
routes: [{prefix: "o:", pool: other}, {prefix: "t:", pool: third}, {pool: main}]
`)
	if got.Warnings = want.Warnings; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

func TestRepeatedValuesAreLimited(t *testing.T) {
	for name, repeat := range map[string]string{"aliases": "  p%d: {nodes: *n}\n", "merge keys": "  p%d: {<<: *m}\n"} {
		var b strings.Builder
		b.WriteString("x-n: &n [" + strings.Repeat("a,", 5000) + "a]\nx-m: &m {nodes: *n}\npools:\n")
		for i := range 1000 {
			fmt.Fprintf(&b, repeat, i)
		}
		if _, err := Parse("f", []byte(b.String())); err == nil || !strings.Contains(err.Error(), "repeat more than 4MiB") {
			t.Errorf("%s: got %.300v", name, err)
		}
	}
}

func TestSingleElementCanReplaceAList(t *testing.T) {
	got := mustParse(t, "pools: {main: {nodes: {name: a, address: 'h:1', replicas: 'h:2'}}}\nlisteners: {address: '127.0.0.1:1'}\n")
	want := mustParse(t, "pools: {main: {nodes: [{name: a, address: 'h:1', replicas: ['h:2']}]}}\nlisteners: [{address: '127.0.0.1:1'}]\n")
	if got.Warnings = want.Warnings; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

func TestBooleansMayBeQuoted(t *testing.T) {
	for text, want := range map[string]bool{`"true"`: true, "'True'": true, "TRUE": true, "yes": true, "on": true, `"FALSE"`: false, "'no'": false, "Off": false} {
		if got := mustParse(t, "pools: {main: {embedded: 1, preconnect: "+text+"}}").Pools["main"].Preconnect; got != want {
			t.Errorf("%s is %v", text, got)
		}
	}
}
