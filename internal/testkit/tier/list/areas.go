package main

import (
	"path"
	"slices"
	"strings"
)

// area has the tests that `make test-area` runs for a part of the product. Areas overlap.
type area struct {
	// topics are words in the names of files in integration and proxy/simtest, as "move" is in upgrade_move_test.go.
	topics string
	// paths are the beginnings of the paths of other files, from the root of the repository.
	paths string
	// file is the name of a file that belongs to the area in any folder.
	file string
}

// areas has the areas by name. Spaces separate their topics and paths.
var areas = map[string]area{
	"backups": {
		topics: "backup restore rehome strays save",
		paths:  "internal/backup/ internal/disk/",
	},
	"caches": {
		topics: "reroute cache stale rejoin flapping health hang outage waiting foreign strangers leftovers near mixed process_run eviction",
		paths:  "health/ internal/dbkey/ internal/topology/rerouting/ internal/state/record/ internal/topology/ proxy/near/",
	},
	"clients": {
		topics: "clients frameworks jobs dramatiq goredis programs applications workers as_sentinel haproxy tenure",
		paths:  "proxy/sentinel/ internal/fleet/presence/",
	},
	"commands": {
		topics: "differential blocking corpus faulty arguments info keyless malformed modules monitor order pipeline pipelines pubsub scenes " +
			"scripts standalone strict tracking transactions wait watch_changes config_set all_keys one_node modes split pools",
		paths: "proxy/ resp/ router/ internal/command/ internal/scan/ internal/serverinfo/ internal/servererr/",
	},
	"connections": {
		topics: "churn drain fault flood hedging write idle limits large_values loops memory shared sizes slow_link threads disconnect fence huge " +
			"increment many_keys resend spare",
		paths: "internal/backend/ internal/ioloop/",
	},
	"deployment": {
		topics: "generated setups demo",
		paths:  "lab/deploy/ lab/cluster/ internal/chartfiles/ internal/kube/ internal/cli/production/ internal/cli/installer/ internal/demo/",
	},
	"fleets": {
		topics: "fleet member standby sidecar abandoned contradictions dissenters outsiders services permits process slowness",
		paths:  "internal/topology/coordination/ internal/fleet/ internal/peers/ internal/pools/follow/ internal/store/",
	},
	"logins": {
		topics: "access accounts auth logins restrict rotation tenant tls tokens users",
		paths:  "internal/credentials/ proxy/tenant/ proxy/users/",
	},
	"moves": {
		topics: "move moves adopt costs identity keep_data deletion misplaced spread careless check",
		paths:  "internal/pools/ internal/store/ internal/embedded/ internal/state/ internal/remote/ internal/pace/ internal/replication/ internal/move/ internal/discovery/ internal/topology/ internal/fleet/",
	},
	"mutants": {
		topics: "mutant exemption reworded",
		file:   "mutants_test.go",
	},
	"operators": {
		topics: "admin advice dashboard document operate runbooks status tracing usage",
		paths:  "docs/ internal/admin/ internal/api/ internal/cli/ internal/metric/ internal/tracing/ internal/wording/ internal/state/advice/ lab/deploy/runbooks_",
	},
	"pass-through": {
		topics: "cluster dns sentinel moved twemproxy import",
		paths:  "internal/discovery/ internal/hostname/",
	},
	"quorums": {
		topics: "quorum locks counters reload_moves reload_patterns",
		paths:  "internal/quorums/ internal/consensus/",
	},
	"reloads": {
		topics: "reload settings signals takeover watch_config announce",
		paths:  "internal/app/ internal/config/",
	},
	"replicas": {
		topics: "replicas rebuild restart failover pause progress slowness",
		paths:  "internal/replication/replset/ internal/replication/replio/",
	},
	"tools": {
		paths: "internal/testkit/ lab/bench/",
	},
	"upgrades": {
		topics: "upgrade format stored",
		paths:  "internal/state/ lab/deploy/install_ lab/deploy/helm_linux",
	},
}

// areasOf returns the names of a test's areas, in no order.
func areasOf(t test) (names []string) {
	for name, a := range areas {
		if a.has(t) {
			names = append(names, name)
		}
	}
	return names
}

func (a area) has(t test) bool {
	if t.file == a.file {
		return true
	}
	switch t.folder {
	case "", "internal/arch": // the program, and the rules for all code
		return true
	case "integration", "proxy/simtest":
		return slices.ContainsFunc(strings.Fields(a.topics), func(topic string) bool { return strings.Contains("_"+t.file, "_"+topic+"_") })
	}
	return slices.ContainsFunc(strings.Fields(a.paths), func(begin string) bool { return strings.HasPrefix(path.Join(t.folder, t.file), begin) })
}
