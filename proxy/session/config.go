package session

import (
	"log/slog"
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/proxy/fairness"
	"ringmain/proxy/local"
	"ringmain/proxy/near"
	"ringmain/proxy/observe"
	"ringmain/proxy/replica"
	"ringmain/proxy/scripts"
	"ringmain/proxy/users"
	"ringmain/resp"
	"ringmain/router"
)

// Limits has the limits for each client.
type Limits struct {
	Request resp.Limits
	// ClientOutput limits the bytes that Ringmain holds for a client that does not read its replies. At half of
	// this limit, Ringmain stops executing the client's commands.
	ClientOutput int
	// If a client has unread replies, but neither reads nor sends anything for this time, Ringmain disconnects it.
	ClientStall time.Duration
}

// Config is shared by all loops. It is never changed, but Loop.Use can replace it.
type Config struct {
	Limits Limits
	// Snapshot says where keys are served when the loop starts. Loop.Servers.Snapshot returns the current one. The program
	// starts with router.Empty, and adds its pools with Commit.
	Snapshot *router.Snapshot
	// Backends has the options of the servers in Snapshot, in the same order, followed by the options of the replicas.
	Backends []*backend.Options
	// Readers[i] lists the servers that can execute reads of the keys of server i in Snapshot: the replicas of server i
	// and, with `reads: any`, server i itself. The elements are indexes in Backends. If the list is empty, server i
	// executes all reads. For a Redis Cluster, these lists are only used at the start, and Loop.Servers has the current
	// ones. Readers is nil if each pool has `reads: primary` or no replicas.
	Readers [][]int32
	// Hedges has the settings of the pools with `hedge`, by the name of the pool. If a read in such a pool is late,
	// Ringmain also sends it to another server that can execute it (see Readers).
	Hedges map[string]replica.HedgeSettings
	// StrictKeys has the names of the pools with `strict_keys`.
	StrictKeys map[string]bool
	// SplitTransactions has the value of `split_transactions` for the pools that set it.
	SplitTransactions map[string]scripts.Splitting
	// UndeclaredKeys is set if scripts and searches may miss keys on other servers, outside the pools with `strict_keys`.
	UndeclaredKeys bool
	// Waits is set if any pool is a cache, or lets commands wait for a server that is down, see backend.Options.Wait.
	Waits bool
	// AllowConfigSet is the setting `allow_config_set`, by pool name. It can change.
	AllowConfigSet map[string]bool
	// Preconnect has the places to which the loop connects at the start. It connects to other places when a client
	// needs them.
	Preconnect []router.Place
	// QuorumKeys are the patterns of locks and counters. If several patterns match a key, the first one applies.
	QuorumKeys []QuorumKeys
	// Databases are those in which clients can use these keys, besides the ones that their caches reroute.
	Databases router.Databases
	// Caches has the names of the pools that are configured to reroute.
	Caches map[string]bool
	// Forgettable has the patterns of `may_forget`.
	Forgettable []command.Glob
	// LongestLock is the longest TTL with which a token shows a lock.
	LongestLock time.Duration
	// If a new Config changes which keys belong to which quorum, it has another QuorumKeysEpoch.
	QuorumKeysEpoch uint64
	// Locks answers RINGMAIN LOCKS; nil if there are no locks.
	Locks LockLister
	// Counters answers RINGMAIN COUNTERS; nil if there are no counters.
	Counters CounterLister
	Local    *local.Answers
	// Users has the accounts for clients without a listener (see Session.SetListener), which only exist in tests. If Users
	// is nil, these clients need no login.
	Users  *users.Set
	Memory *fairness.Memory
	Peers  *Peers
	// Near is the near cache; nil if no pool has one.
	Near *near.Cache
	// Traces is the queue for the commands that are traced; nil if no commands are traced.
	Traces *observe.TraceQueue
	Log    *slog.Logger
}

// MayForget reports whether the operator has accepted that a cache loses a key.
func (c *Config) MayForget(key []byte) bool {
	for i := range c.Forgettable {
		if c.Forgettable[i].Matches(key) {
			return true
		}
	}
	return false
}

// RefusesSymfonyTags reports whether a cache refuses any of Symfony's lists of tags.
func (c *Config) RefusesSymfonyTags() bool {
	return slices.ContainsFunc(misfit.SymfonyTagKeys, func(key string) bool { return !c.MayForget([]byte(key)) })
}
