package config

import (
	"strings"
	"testing"
)

func TestStoreQuorumNeedsSuitableQuorum(t *testing.T) {
	const start = "pools: {main: {embedded: 1}}\nquorums:\n  safe: {nodes: ['h:1', 'h:2', 'h:3']}\n" +
		"  forgetful: {nodes: ['h:4', 'h:5', 'h:6'], persistence: none}\n  inside: {embedded: 3}\ntopology: "
	for topology, want := range map[string]string{
		"{store: quorum, quorum: safe}":                   "",
		"{store: quorum, quorum: safe, max_members: 3}":   "",
		"{store: quorum, quorum: safe, max_members: 2}":   "topology.max_members: must be 3 to 15",
		"{store: quorum, quorum: safe, max_members: 16}":  "topology.max_members: must be 3 to 15",
		"{store: follow, max_members: 3}":                 "topology.max_members: is only allowed with topology.store: quorum, etcd or zookeeper",
		"{store: quorum}":                                 "topology.quorum: must name a quorum",
		"{store: quorum, quorum: other}":                  `topology.quorum: there is no quorum "other"; known quorums: "forgetful", "inside", "safe"`,
		"{store: quorum, quorum: forgetful}":              "topology.quorum: must have persistence: fsync_always",
		"{store: quorum, quorum: inside}":                 "topology.quorum: must have nodes",
		"{quorum: safe}":                                  "topology.quorum: is only allowed with topology.store: quorum",
		"{store: quorum, quorum: safe, sole_proxy: true}": "topology.sole_proxy: must be false",
	} {
		c, err := Parse("f", []byte(start+topology+"\n"))
		switch {
		case want != "" && (err == nil || !strings.Contains(err.Error(), want)):
			t.Errorf("%s: %v, want %s", topology, err, want)
		case want == "" && err != nil:
			t.Errorf("%s: %v", topology, err)
		case want == "":
			for _, w := range c.Warnings {
				if strings.Contains(w.Error(), "quorums.safe") {
					t.Errorf("%s: %v", topology, w)
				}
			}
		}
	}
}
