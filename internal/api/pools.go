package api

import (
	"time"

	"ringmain/internal/move"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// PoolList has the states of pools, sorted by name.
type PoolList struct {
	Pools []PoolState `json:"pools"`
}

// PoolState is the state of a pool.
type PoolState struct {
	Name string `json:"name"`
	// Setup is SetupCache, SetupDurable or SetupPassThrough.
	Setup      string `json:"setup,omitempty"`
	OnNodeDown string `json:"on_node_down"`
	// Embedded is set if the servers are within the process.
	Embedded bool `json:"embedded,omitempty"`
	// Discovery is the pool's setting of this name.
	Discovery string `json:"discovery,omitempty"`
	// Managed is set if keys move with their servers. Move is the present or latest move, or nil.
	Managed bool         `json:"managed,omitempty"`
	Move    *move.Status `json:"move,omitempty"`
	// Backups is zero until a durable pool has had a backup or a restore.
	Backups state.Backups `json:"backups,omitzero"`
	// Spread is nil if all keys are hashed.
	Spread *Spread `json:"spread,omitempty"`
	// Trouble says why the pool does not reroute as configured, and what operators can do. It is empty if there is no
	// problem.
	Trouble string `json:"trouble,omitempty"`
	// Condition is what Trouble describes if the pool does not start. In a fleet, only the coordinator knows it.
	Condition state.Condition `json:"condition,omitzero"`
	// Differs says how the nodes in this proxy's configuration differ from the servers that all proxies of the fleet use.
	// If there is no difference, Differs is empty.
	Differs string `json:"differs,omitempty"`
	// Outlook says how the list of servers is going to change, and what the change waits for. It is empty if there is nothing to tell.
	Outlook string `json:"outlook,omitempty"`
	// ListChange is ListAgreed or ListAwaitsFiles if a fleet's cache is on its way to the list in this proxy's configuration. It is empty
	// if that change is refused or has stopped, and on a follower.
	ListChange string `json:"list_change,omitempty"`
	// Retries is set if a change of the list has stopped, and Ringmain tries it again by itself.
	Retries bool `json:"retries,omitempty"`
	// Unconfirmed is set if a change waits for the command at the end of Outlook, which accepts its costs.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// NoDrain says why no server could be drained now, and NoUndrain why none could be undrained. Each is a clause with commands and
	// settings in backticks, or empty if nothing is known to be in the way.
	NoDrain   string `json:"no_drain,omitempty"`
	NoUndrain string `json:"no_undrain,omitempty"`
	// Recorded has the nodes that have the record of a managed pool, although this one is not managed.
	Recorded []string `json:"recorded,omitempty"`
	// Leftovers says where a sample has found so many keys in the wrong place that they will stop the next cold start.
	Leftovers string `json:"leftovers,omitempty"`
	// MisplacedScripts has the digests of up to eight scripts that have used undeclared keys of other nodes within a day, or probably have.
	MisplacedScripts []string `json:"misplaced_scripts,omitempty"`
	// WrongClocks has the servers whose clocks differ from this proxy's.
	WrongClocks []WrongClock `json:"wrong_clocks,omitempty"`
	// Outsiders has the proxies that use the servers without following the plan. Only the members of a fleet search for them.
	Outsiders []Outsider `json:"outsiders,omitempty"`
	// Dissenters has up to eight proxies that place the pool's keys differently on its servers. Only pools that list their servers and are
	// not managed search for them.
	Dissenters []Dissenter `json:"dissenters,omitempty"`
	// OtherPatterns is like Dissenters, for proxies that keep other keys on quorums.
	OtherPatterns []Dissenter `json:"other_patterns,omitempty"`
	// Patterns is nil unless the pool is a fleet's, and its plan or this proxy has locks or counters.
	Patterns *Patterns `json:"patterns,omitempty"`
	// Unfollowed says why a proxy from URLs follows no plan although its servers belong to a managed pool, and what to do.
	Unfollowed string `json:"unfollowed,omitempty"`
	// TroubleAsks, OutlookAsks and UnfollowedAsks belong to the texts of these names. Only the proxy itself has them.
	TroubleAsks, OutlookAsks, UnfollowedAsks advice.Asks `json:"-"`
	// UnusedURLs has the addresses in the URLs of a follower that should be replaced, because they may not lead to the pool.
	UnusedURLs []string `json:"unused_urls,omitempty"`
	// View is nil if the pool has no fleet. In this case, this proxy decides alone how the servers are used.
	View *View `json:"view,omitempty"`
	// Fleet is nil unless this proxy is a member of the pool's fleet. Followers do not know the members.
	Fleet *FleetState `json:"fleet,omitempty"`
	// Cluster is nil if the pool is not a Redis Cluster, or if no node of the cluster has answered yet.
	Cluster *ClusterState `json:"cluster,omitempty"`
	Servers []ServerState `json:"servers"`
}

// Spread has the prefixes of the keys that a pool hashes, and the node that has all other keys.
type Spread struct {
	Prefixes []string `json:"prefixes"`
	Anchor   string   `json:"anchor"`
}

// The set-ups of a pool.
const (
	SetupCache       = "cache"        // forgets rather than fails
	SetupDurable     = "durable"      // keeps every key
	SetupPassThrough = "pass-through" // leaves the servers to their owner
)

// Outsider is a proxy that does not follow the plan of a fleet, as CLIENT LIST shows one of its connections.
type Outsider struct {
	Name    string `json:"name"`
	Address string `json:"address"`
}

// Dissenter is a proxy that shares a node with this one but places keys differently, as CLIENT LIST shows one of its connections there.
type Dissenter struct {
	Node    string `json:"node"`
	Name    string `json:"name"`
	Address string `json:"address"`
}

// ClusterState is what this proxy knows about a Redis Cluster.
type ClusterState struct {
	// HashSlots is the number of hash slots that have a primary. A working cluster has 16,384.
	HashSlots int `json:"hash_slots"`
	// Replicas is the number of all replicas, including those that answer no reads.
	Replicas int `json:"replicas"`
	// MapAgeSeconds is the time since a node of the cluster last told Ringmain where the hash slots are.
	MapAgeSeconds float64 `json:"map_age_seconds"`
	// Redirects counts the errors with which nodes have redirected or delayed commands. The keys are the codes of these
	// errors, such as moved.
	Redirects map[string]uint64 `json:"redirects"`
}

// View says what this proxy knows about the plan of its fleet. The plan says how all proxies of the fleet use the servers
// of the pool.
type View struct {
	// Epoch grows with each change of the plan. It is 0 until this proxy has read the plan for the first time.
	Epoch uint64 `json:"epoch"`
	// Coordinator is the name of the proxy that has made the plan. Decides is set if this proxy is the coordinator now.
	Coordinator string `json:"coordinator"`
	Decides     bool   `json:"decides"`
	// PermitSeconds is the time until this proxy's permit ends. If the proxy gets no new permit until then, it stops
	// serving the pool.
	PermitSeconds float64 `json:"permit_seconds"`
	// Stuck is set if commands on some keys fail until the next plan, which is overdue.
	Stuck bool `json:"stuck,omitempty"`
	// AwaitsReset is set if this proxy reaches most servers of a cache's configuration, but no majority of those in the plan.
	AwaitsReset bool `json:"awaits_reset,omitempty"`
	// RefusesPlan is set if the plan in the store is another application's.
	RefusesPlan bool `json:"refuses_plan,omitempty"`
	// Rival is set while this member does not coordinate, because a proxy with another store, or a sole one, manages the servers.
	Rival state.Condition `json:"rival,omitzero"`
}

// ServerState is the state of a server. State is a word, such as up or down.
type ServerState struct {
	Node  string    `json:"node"`
	State string    `json:"state"`
	Since time.Time `json:"since"`
	// Address is empty while it is not known. A Replica only answers reads.
	Address string `json:"address,omitempty"`
	Replica bool   `json:"replica,omitempty"`
	// Reason says why the server is in this state. It is empty if the server has always been up.
	Reason string `json:"reason,omitempty"`
	// Condition is what Reason describes. In a pool that is not managed, it is zero while the server is up.
	Condition state.Condition `json:"condition,omitzero"`
	// Falls is how often the server has gone down since Ringmain was started.
	Falls int `json:"falls"`
	// If the server is a primary in a Redis Cluster, HashSlots is the number of its hash slots. Otherwise, it is nil.
	HashSlots *int `json:"hash_slots,omitempty"`
	// In a durable pool, Strays is the number of hidden keys on the server that belong to others, and may be the only copies.
	Strays int `json:"strays,omitempty"`
	// EmptiedAt is when a server of a durable pool has come back without its keys, if it has.
	EmptiedAt time.Time `json:"emptied_at,omitzero"`
	// RestartedAt is when a node of a durable pool has come back with saved data, because no replica in sync could take over.
	RestartedAt time.Time `json:"restarted_at,omitzero"`
	// Replication is nil unless Ringmain sets up replicas in the pool. Address is then that of the node's primary.
	Replication *Replication `json:"replication,omitempty"`
	// AppendOnlyFile says why the server needs a rewrite, or did when it last answered. While it is up, a Replication says that instead.
	AppendOnlyFile state.Condition `json:"append_only_file,omitzero"`
	// Unusable is set if this proxy fails the commands of a server whose State is up: by the plan of a fleet, or because its health
	// checks have only just begun.
	Unusable *Unusable `json:"unusable,omitempty"`
	// Limits is what an old or hosted server of a durable pool cannot do for a move.
	Limits []ServerLimit `json:"limits,omitempty"`
	// Waits and Outage are as in ServerFigures. Only /api/status has them.
	Waits  []Wait  `json:"waits,omitempty"`
	Outage *Outage `json:"outage,omitempty"`
}

// ServerLimit is something that a server cannot do.
type ServerLimit struct {
	// Text has sentences with advice, of which the first lacks its subject: the server.
	Text string `json:"text"`
	// StopsMove is set if the server is meant to leave the pool, and its keys cannot.
	StopsMove bool `json:"stops_move,omitempty"`
}

// Unusable says why, and since when, this proxy cannot use a server.
type Unusable struct {
	Reason    string          `json:"reason"`
	Condition state.Condition `json:"condition,omitzero"`
	Since     time.Time       `json:"since"`
}

// Here returns the state that this proxy's clients meet.
func (s ServerState) Here() ServerState {
	if u := s.Unusable; u != nil {
		s.State, s.Reason, s.Condition, s.Since = "down", u.Reason, u.Condition, u.Since
	}
	return s
}

// Addresses returns Address, and those of the replicas that Ringmain sets up.
func (s ServerState) Addresses() []string {
	addresses := []string{s.Address}
	if s.Replication != nil {
		for _, r := range s.Replication.Replicas {
			addresses = append(addresses, r.Address)
		}
	}
	return addresses
}

// Word is State, except that it tells a server that is drained, or has announced its stop, from a failed one.
func (s ServerState) Word() string {
	switch {
	case s.State != "rerouted":
	case s.Condition.Code == state.Drained:
		return "drained"
	case s.Condition.Code == state.AboutToStop:
		return "stopping"
	}
	return s.State
}

// The values of PoolState.ListChange.
const (
	ListAgreed      = "agreed"       // all live members have the list, and the change is under way, or begins by itself
	ListAwaitsFiles = "awaits_files" // other members or standbys have another list, as far as this proxy knows
)

// KeyPlace is where commands for a key go now. A key has several places if listeners are bound to different pools.
type KeyPlace struct {
	// For a lock or a counter on a quorum, only Quorum and Pattern are set.
	Quorum  string `json:"quorum,omitempty"`
	Pattern string `json:"pattern,omitempty"`

	Pool string `json:"pool,omitempty"`
	// Hashed is the part of the key that is hashed.
	Hashed string `json:"hashed,omitempty"`
	// Anchored is set if the pool does not spread the key.
	Anchored bool `json:"anchored,omitempty"`
	// Node is empty if no server has the key's hash slot. Admin adds Address and State.
	Node    string `json:"node,omitempty"`
	Address string `json:"address,omitempty"`
	State   string `json:"state,omitempty"`
	// Home is the key's own server, if Node stands in for it.
	Home string `json:"home,omitempty"`
}
