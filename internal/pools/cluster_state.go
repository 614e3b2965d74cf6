package pools

import (
	"fmt"
	"strings"

	"ringmain/internal/admin"
	"ringmain/internal/backend"
	"ringmain/internal/pools/discovery"
)

// state describes the cluster for operators. It returns nil if no node has answered yet.
func (c *clusterNodes) state() *admin.ClusterState {
	m := c.Map()
	if m == nil {
		return nil
	}
	state := &admin.ClusterState{MapAgeSeconds: c.Age().Seconds(), Replicas: len(m.Replicas), Redirects: map[string]uint64{}}
	for _, n := range m.HashSlots() {
		state.HashSlots += n
	}
	for code := range c.redirects {
		state.Redirects[backend.RedirectCode(code).String()] = c.redirects[code].Load()
	}
	return state
}

// hashSlotsOf returns the number of hash slots of each primary, by its name. Replicas are not included.
func hashSlotsOf(m *discovery.ClusterMap) map[string]int {
	counts := map[string]int{}
	if m != nil {
		for i, n := range m.HashSlots() {
			counts[m.Primaries[i]] = n
		}
	}
	return counts
}

// infoFields returns the fields about the cluster for the pool's line in INFO.
func (c *clusterNodes) infoFields() string {
	state := c.state()
	if state == nil {
		return ""
	}
	var text strings.Builder
	fmt.Fprintf(&text, ",hash_slots=%d,replicas=%d,map_age_ms=%.0f", state.HashSlots, state.Replicas, state.MapAgeSeconds*1000)
	for code := range c.redirects {
		name := backend.RedirectCode(code).String()
		fmt.Fprintf(&text, ",redirects_%s=%d", name, state.Redirects[name])
	}
	return text.String()
}
