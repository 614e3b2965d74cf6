package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestFreesQuorumKeysDependsOnTheOrderOfPatterns(t *testing.T) {
	const owned, counted, apart = "{keys: 'c:tmp:*', mode: owner}", "{keys: 'c:*', quorum: q}", "{keys: 'd:*', quorum: q}"
	parsed := func(patterns ...string) *Config {
		return mustParse(t, fmt.Sprintf("pools: {main: {nodes: ['h:1']}}\nquorums: {q: {nodes: ['h:7', 'h:8', 'h:9']}}\ncounters: [%s]\n", strings.Join(patterns, ", ")))
	}
	for _, test := range []struct {
		name          string
		before, after *Config
		frees         bool
	}{
		{"c:tmp:1 becomes an ordinary key", parsed(counted, owned), parsed(owned, counted), true},
		{"c:tmp:1 becomes a counter", parsed(owned, counted), parsed(counted, owned), false},
		{"the patterns share no keys", parsed(apart, owned), parsed(owned, apart), false},
		{"the pattern of the quorum is new", parsed(owned), parsed(owned, counted), false},
		{"the pattern with mode: owner is new", parsed(counted), parsed(owned, counted), true},
		{"the pattern of the quorum is removed", parsed(owned, counted), parsed(owned), true},
		{"nothing changes", parsed(owned, counted), parsed(owned, counted), false},
	} {
		if got := test.before.FreesQuorumKeys(test.after); got != test.frees {
			t.Errorf("%s: FreesQuorumKeys returns %v", test.name, got)
		}
	}
}
