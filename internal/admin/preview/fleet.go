package preview

import (
	"ringmain/internal/config"
	"ringmain/internal/pools"
)

// inFleet notes when the nodes of a fleet's pool take effect. It returns both versions of the pool with the servers that the fleet
// uses now and would use then. If no proxy was asked, list is the zero value, and the earlier file stands for the list in use.
func (k *movingKeys) inFleet(name string, before, after *config.Pool, list pools.FleetList) (*config.Pool, *config.Pool) {
	from, to := *before, *after
	edited := !config.SameNodes(before, after.WithPrimariesOf(before))
	switch {
	case list.Outlook != "":
		k.note("Pool %s: %s.", name, list.Outlook)
	case list.Used == nil && edited:
		k.note("Pool %s: the new nodes take effect when the files of all live members have changed to them.", name)
	}
	if list.Used != nil {
		from = *list.Used
	}
	if config.SameHashing(before, after) {
		to.Distribution, to.Hash, to.HashTag, to.Spread = from.Distribution, from.Hash, from.HashTag, from.Spread
	}
	if to.Nodes = from.Nodes; edited {
		to.Nodes = pools.InFleetOrder(&from, after)
	}
	return &from, &to
}
