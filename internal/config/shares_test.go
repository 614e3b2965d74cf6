package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestNodesWithOneAddressAreOneServer(t *testing.T) {
	c, err := Parse("f", []byte(`pools:
  main:
    nodes:
      - {name: a, address: 'localhost:1', weight: 2, replicas: ['r:1']}
      - {name: b, address: 'h:1'}
      - {name: c, address: '127.0.0.1:1', weight: 3, replicas: ['r:2']}
`))
	if err != nil {
		t.Fatal(err)
	}
	p := c.Pools["main"]
	if got, want := fmt.Sprint(p.Nodes, p.Shares), "[{a localhost:1  2 [r:1 r:2]} {b h:1  1 []}] [{a 2 0} {b 1 1} {c 3 0}]"; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if got := fmt.Sprint(c.Warnings); !strings.Contains(got, "f:6: pools.main.nodes[2]: is the same server as pools.main.nodes[0]") {
		t.Errorf("warnings %s", got)
	}
}

func TestNodesOfAReroutingPoolHaveTheirOwnAddresses(t *testing.T) {
	_, err := Parse("f", []byte(`topology: {sole_proxy: true}
pools: {main: {on_node_down: reroute, nodes: [{name: a, address: 'h:1'}, {name: b, address: 'h:1'}, {name: c, address: 'h:2'}]}}
`))
	if err == nil || !strings.Contains(err.Error(), "nodes[1].address: is the same as that of pools.main.nodes[0]") {
		t.Error(err)
	}
}
