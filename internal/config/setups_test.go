package config

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
)

func setup(t *testing.T, name string) string {
	t.Helper()
	text, ok := Setup(name)
	if !ok {
		t.Fatalf("there is no set-up %s", name)
	}
	return text
}

// shortFile is the most lines that a file to start with may have.
const shortFile = 25

func TestSetupsAreShortAndHaveNoWarnings(t *testing.T) {
	t.Setenv("REDIS_URL", "rediss://user:password@host:6380")
	check := schemaCheck(t)
	for name, fits := range map[string]func(*Pool) bool{
		"sidecar":      (*Pool).Reroutes,
		"cache":        (*Pool).Reroutes,
		"durable":      func(p *Pool) bool { return p.Replicates() && p.OnNodeDown == "wait" },
		"pass-through": func(p *Pool) bool { return !p.IsManaged() && p.Nodes[0].Address == "host:6380" },
	} {
		text := setup(t, name)
		if lines := strings.Count(text, "\n"); lines > shortFile {
			t.Errorf("%s has %d lines", name, lines)
		}
		if c := mustParse(t, text); len(c.Warnings) > 0 || !fits(c.Pools["main"]) {
			t.Errorf("%s has the pool %+v, and the warnings %q", name, c.Pools["main"], c.Warnings)
		}
		if mode := mustParse(t, text).Listeners[0].Mode; mode != ModeStandalone {
			t.Errorf("%s has a listener in mode %q", name, mode)
		}
		if err := check(text); err != nil {
			t.Errorf("%s does not fit the schema: %v", name, err)
		}
	}
}

// installedFile is the configuration that the packages and make install put in place.
const installedFile = "../../deploy/packages/config.yaml"

func TestCheckoutsFileOnlyAddsAnEmbeddedQuorumToTheInstalledOne(t *testing.T) {
	checkout, err := Load("../../config.yaml")
	if err != nil {
		t.Fatal(err)
	}
	installed, err := Load(installedFile)
	if err != nil {
		t.Fatal(err)
	}
	var patterns []string
	for _, p := range checkout.Patterns() {
		patterns = append(patterns, fmt.Sprint(p.Kind, " ", p.Keys, " ", checkout.Quorums[p.Quorum].Embedded))
	}
	if got := strings.Join(patterns, ", "); got != "lock lock:* 3, lock redlock:* 3, counter counter:* 3, counter serial:* 3" {
		t.Errorf("the patterns are %s", got)
	}
	checkout.Quorums, checkout.Locks, checkout.Counters = nil, nil, nil
	if changes := installed.Changes(checkout); len(changes) > 0 {
		t.Errorf("the files also differ in %v", changes)
	}
}

func TestEmbeddedQuorumBesideRealServersWarnsOfOtherProxies(t *testing.T) {
	for pool, warns := range map[string]bool{"embedded: 3": false, "nodes: ['a:1']": true} {
		c := mustParse(t, "pools: {main: {"+pool+"}}\nquorums: {q: {embedded: 3}}\nlocks: [{keys: 'l:*', quorum: q}]")
		if strings.Contains(fmt.Sprint(c.Warnings), "other proxies cannot see these locks") != warns {
			t.Errorf("with %s, the warnings are %q", pool, c.Warnings)
		}
	}
}

func TestShippedFileIsShortAndMeansTheSameAsTheFullOne(t *testing.T) {
	data, err := os.ReadFile(installedFile)
	if err != nil {
		t.Fatal(err)
	}
	if lines := strings.Count(string(data), "\n"); lines > shortFile {
		t.Errorf("it has %d lines", lines)
	}
	mustParse(t, string(data))
	got, _ := decodeFile(data)
	want, _ := decodeFile([]byte(fullFile(t)))
	if !reflect.DeepEqual(got, want) {
		t.Errorf("it says\n%+v %+v\nthe full file says\n%+v %+v", got, got.Pools["main"], want, want.Pools["main"])
	}
}
