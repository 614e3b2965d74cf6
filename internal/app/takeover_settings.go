package app

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/pools/follow"
	"ringmain/internal/topology/layout"
)

// mustBeAlone reports whether only one process with this configuration can serve at a time. This is the case if the
// configuration has one of these:
//   - a managed pool with topology.sole_proxy: no other process may decide where the keys of this pool are;
//   - topology.raft: only one process at a time can use its folder and its address;
//   - embedded servers: their data is in the memory of the process.
func mustBeAlone(cfg *config.Config) bool {
	if cfg.Topology.InRaft() {
		return true
	}
	for _, p := range cfg.Pools {
		if p.Embedded > 0 || p.IsManaged() && !cfg.Topology.Shared() {
			return true
		}
	}
	for _, q := range cfg.Quorums {
		if q.Embedded > 0 {
			return true
		}
	}
	return false
}

// allows returns an error if the new process must not take over with the configuration cfg. Only the old process knows both
// configurations and the state of the servers, so only it can check a change that moves keys.
func (o *offer) allows(cfg *config.Config) error {
	if o.Badge != "" || o.Placement == follow.PlacementOf(cfg) {
		return nil
	}
	return errors.New("upgrade: the running version cannot read the new configuration, so it has not checked whether clients would see old values. " +
		"Upgrade with the new settings alone, and then reload your other changes of pools, routes, quorums, listeners and users")
}

// sharedSettings returns a hash of the settings that decide where keys are. If two processes have different hashes, they
// must not serve at the same time, because clients could read old values. Different versions of Ringmain must compute the
// same hash for the same settings. Otherwise, an upgrade takes longer.
func sharedSettings(cfg *config.Config) string {
	h := sha256.New()
	list, routes := layout.Placement(cfg)
	text, _ := json.Marshal(list) // cannot fail, because the list has only texts and numbers
	fmt.Fprintf(h, "%s\nroutes %q\n", text, routes)
	for _, name := range slices.Sorted(maps.Keys(cfg.Pools)) {
		p := cfg.Pools[name]
		fmt.Fprintf(h, "pool %q %q %q\n", name, p.Discovery, p.Sentinel.Addresses)
		for _, n := range p.Nodes {
			fmt.Fprintf(h, "node %q %q\n", n.Address, n.Master)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(cfg.Quorums)) {
		fmt.Fprintf(h, "quorum %q %q %q\n", name, cfg.Quorums[name].SetHash(), cfg.SettingsHash(name))
	}
	for _, l := range cfg.KeyListeners() {
		fmt.Fprintf(h, "listener %q %q\n", l.Address, l.Pool)
	}
	for _, u := range cfg.Users {
		fmt.Fprintf(h, "user %q %q\n", u.Name, u.KeyPrefix)
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}
