package config

import (
	"strings"
	"testing"
)

func withReplicas(settings, nodes string) string {
	return "topology: {sole_proxy: true}\npools: {main: {managed: true, " + settings + "nodes: [" + nodes + "]}}"
}

const replicatedNode = "{name: a, address: 'h:1', replicas: ['i:2']}"

func TestManagedPoolWithReplicasWaitsUnlessTheFileSaysOtherwise(t *testing.T) {
	for text, want := range map[string]string{
		withReplicas("", replicatedNode):                               "wait",
		withReplicas("reads: any, min_copies: 2, ", replicatedNode):    "wait",
		withReplicas("on_node_down: fail, ", replicatedNode):           "fail",
		withReplicas("", "{name: a, address: 'h:1'}"):                  "fail",
		"pools: {main: {reads: any, nodes: [" + replicatedNode + "]}}": "fail",
	} {
		c := mustParse(t, text)
		if got := c.Pools["main"].OnNodeDown; got != want || len(c.Warnings) > 0 {
			t.Errorf("%s\non_node_down is %s, want %s; warnings: %v", text, got, want, c.Warnings)
		}
	}
}

func TestSettingsForReplicasAreChecked(t *testing.T) {
	for text, want := range map[string]string{
		withReplicas("min_copies: 0, ", replicatedNode):                                       "min_copies: must be 1 to 17",
		withReplicas("min_copies: 2, ", replicatedNode+", {name: b, address: 'h:3'}"):         "nodes[1]: has 1 server, so it would refuse all writes",
		"pools: {main: {min_copies: 2, nodes: [" + replicatedNode + "]}}":                     "min_copies: must be 1 in this pool",
		withReplicas("", "{name: a, address: 'unix:/a', replicas: ['h:2']}"):                  "replicates only over TCP",
		withReplicas("on_node_down: reroute, ", replicatedNode):                               "replicas: must be left out with on_node_down: reroute",
		withReplicas("zones: [{servers: ['h:1']}], ", replicatedNode):                         "zones[0].name: is missing",
		withReplicas("zones: [{name: x, servers: ['h:1', 'H:1']}], ", replicatedNode):         "a server is in one zone",
		withReplicas("zones: [{name: x, servers: [h]}, {name: x}], ", replicatedNode):         "also the name of an earlier zone",
		"zone: 'eu 1'\n" + withReplicas("zones: [{name: x, servers: [h]}], ", replicatedNode): "zone: must be at most 64 visible",
	} {
		if _, err := Parse("f", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngot %v, want %q", text, err, want)
		}
	}
}

func TestZonesComeFromTheFileAndFromVariables(t *testing.T) {
	t.Setenv("ZONE", "eu-1b")
	c := mustParse(t, "zone: ${ZONE}\n"+withReplicas("zones: [{name: eu-1b, servers: ['I:2', 'h:9']}], ", replicatedNode))
	p := c.Pools["main"]
	if c.Zone != "eu-1b" || p.ZoneOf("i:2") != "eu-1b" || p.ZoneOf("h:1") != "" {
		t.Errorf("the proxy is in %q, the servers in %q and %q", c.Zone, p.ZoneOf("h:1"), p.ZoneOf("i:2"))
	}
	if len(c.Warnings) != 1 || !strings.Contains(c.Warnings[0].Message, "is no server of the pool") {
		t.Errorf("warnings: %v", c.Warnings)
	}
}

func TestEditsOfReplicasKeepThePool(t *testing.T) {
	versions := []string{
		withReplicas("", "{name: a, address: 'h:1'}"),
		withReplicas("", replicatedNode),
		withReplicas("", "{name: a, address: 'i:2', replicas: ['h:1', 'h:3']}"),
		withReplicas("min_copies: 2, ", replicatedNode),
		withReplicas("zones: [{name: x, servers: ['h:1']}], ", replicatedNode),
	}
	for _, from := range versions {
		for _, to := range versions {
			if !mustParse(t, from).ChangesOnlyLayout(mustParse(t, to), "main") {
				t.Errorf("a sole proxy needs a new controller from\n%s\nto\n%s", from, to)
			}
			inFleet := strings.NewReplacer("sole_proxy: true", "store: follow")
			before := mustParse(t, inFleet.Replace(from))
			after := mustParse(t, inFleet.Replace(to))
			if before.ReplacedPools(after)["main"] {
				t.Errorf("a fleet replaces the pool from\n%s\nto\n%s", from, to)
			}
			for _, change := range before.Changes(after) {
				if advice := before.NeedsRestart(after, change); advice != "" {
					t.Errorf("%v: %s", change, advice)
				}
			}
		}
	}
}
