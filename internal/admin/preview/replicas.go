package preview

import (
	"slices"

	"ringmain/internal/config"
)

// noteReplicas notes the servers that join or leave a node which stays. They move no key.
func (k *movingKeys) noteReplicas(name string, before, after *config.Pool) {
	if !after.MayReplicate() {
		return
	}
	for _, n := range after.Nodes {
		i := slices.IndexFunc(before.Nodes, func(old config.Node) bool { return old.Name == n.Name })
		if i < 0 {
			continue
		}
		old := before.Nodes[i].Servers()
		joining := slices.DeleteFunc(n.Servers(), func(address string) bool { return slices.Contains(old, address) })
		leaving := slices.DeleteFunc(slices.Clone(old), func(address string) bool { return slices.Contains(n.Servers(), address) })
		if len(leaving) == len(old) { // the node moves to other servers
			continue
		}
		if len(joining) > 0 {
			k.note("Pool %s: Ringmain keeps a copy of node %s on %s.", name, n.Name, Enumerate(joining, "and"))
		}
		if len(leaving) > 0 {
			k.note("Pool %s: node %s no longer uses %s. If its primary leaves, it fails over first.",
				name, n.Name, Enumerate(leaving, "and"))
		}
	}
}
