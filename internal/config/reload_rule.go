package config

import (
	"reflect"
	"strings"
)

// reloadMode says what a reload does when a setting has changed. Each setting declares its mode in the tag reload.
type reloadMode string

// The modes for most settings.
const (
	// reloadLive keeps all pools and quorums, with their connections. The code that uses the setting must pick up the new value.
	reloadLive reloadMode = "live"
	// reloadLiveUnlessManaged is reloadReplace in a managed pool, whose rerouter keeps its settings, and otherwise reloadLive.
	reloadLiveUnlessManaged reloadMode = "live_unless_managed"
	// reloadReplace replaces the pool or quorum that has the setting.
	reloadReplace reloadMode = "replace"
	// reloadRestart refuses the reload. The tag goes on with a comma and reloadRule.subject.
	reloadRestart reloadMode = "restart"
	// reloadAsSection takes the rule of the section or list that contains the setting.
	reloadAsSection reloadMode = "section"
)

// The modes that depend on both configurations. See Config.NeedsRestart and Config.changesInPlace.
const (
	// reloadRoutes is live, but needs a restart if keys that match no prefix lose their pool.
	reloadRoutes reloadMode = "routes"
	// reloadNodes is live if the pool's servers can change in place, or a fleet's plan has them. Otherwise, it replaces the pool.
	reloadNodes reloadMode = "nodes"
	// reloadHashing is live if a fleet's plan has the setting. Otherwise, it replaces the pool.
	reloadHashing reloadMode = "hashing"
	// reloadAccess replaces the pool if a server that stays gets another user or other TLS settings. It holds for its whole section.
	reloadAccess reloadMode = "access"
	// reloadRefuge replaces the pool of a sole proxy. The proxies of a fleet must all stop.
	reloadRefuge reloadMode = "refuge"
	// reloadManaged is live if the pool keeps its markers, and otherwise reloadRefuge.
	reloadManaged reloadMode = "managed"
	// reloadOutage is live if the pool reroutes neither before nor afterwards, and otherwise reloadRefuge.
	reloadOutage reloadMode = "outage"
	// reloadQuorumServers replaces the quorum, but needs a restart if that is topology.quorum.
	reloadQuorumServers reloadMode = "quorum_servers"
	// reloadPatterns replaces the quorums whose Config.SettingsHash changes.
	reloadPatterns reloadMode = "patterns"
)

// reloadRule is the content of the tag reload.
type reloadRule struct {
	mode reloadMode
	// subject completes "restart Ringmain to change". Only reloadRestart has one.
	subject string
}

// declaredRule reads the tag of a field. The mode is "" if there is none.
func declaredRule(field reflect.StructField) reloadRule {
	mode, subject, _ := strings.Cut(field.Tag.Get("reload"), ",")
	return reloadRule{reloadMode(mode), subject}
}

// ruleOf returns the rule for a field of a section. A field without a key in the file, such as PoolTLS.On, follows its section.
func ruleOf(field reflect.StructField, section reloadRule) reloadRule {
	own := declaredRule(field)
	if own.mode == "" || own.mode == reloadAsSection || section.mode == reloadAccess {
		return section
	}
	return own
}
