package config

// Quorum is a fixed group of Redis servers that stores locks and counters, and nothing else. Each change needs a
// majority: more than half of all servers in Nodes, whether they are up or not. All proxies must list the same
// servers in the same order. docs/quorums.md explains how to set them up.
type Quorum struct {
	// Nodes are the addresses of the servers, written as in a pool. Use 3 or 5 servers. A quorum of a single server
	// does not survive a failure. Each server must be listed only once. It must not be in another quorum, and not in
	// a pool, because FLUSHALL could then delete locks.
	Nodes []string `yaml:"nodes" reload:"quorum_servers"`
	// Embedded is the number of servers to run inside Ringmain instead of Nodes, to try it out: 1, 3 or 5. They lose
	// their data when Ringmain stops. Counters and fencing numbers work on them.
	Embedded int `yaml:"embedded" reload:"quorum_servers"`
	// Persistence is the data that the servers still have after a restart. `fsync_always`: every write that they have
	// acknowledged. Counters and fencing numbers need this. Ringmain checks that the servers have appendonly yes and
	// appendfsync always. `none`: perhaps nothing. This is enough for locks without fencing numbers. With `none`, a
	// server that was restarted does not vote until all locks that it has lost have expired.
	Persistence string `yaml:"persistence" reload:"quorum_servers"`
	// NodeTimeout is the maximum time that Ringmain waits for the reply of a server: 5ms to 400ms. A vote on a lock
	// also takes at most node_timeout_factor of its TTL. Commands go on as soon as a majority has decided them.
	NodeTimeout Duration       `yaml:"node_timeout" reload:"replace"`
	Timeouts    QuorumTimeouts `yaml:"timeouts" reload:"replace"`
	// Auth is the account with which Ringmain logs in to the servers.
	Auth   Auth    `yaml:"auth" reload:"replace"`
	Secure PoolTLS `yaml:"tls" reload:"replace"`
}

// QuorumTimeouts are the other timeouts of connections to the servers.
type QuorumTimeouts struct {
	// Connect is the maximum time to connect to a server and to log in: 10ms to 1m.
	Connect Duration `yaml:"connect" reload:"replace"`
}

// Lock is a pattern for keys that are locks, with the settings of these locks. If a key matches several patterns, the
// first one applies; patterns of locks come before those of counters. Routes apply only to keys that match no
// pattern.
type Lock struct {
	// Keys is the pattern, such as lock:*, with the syntax of the command KEYS: at most 1 KiB. It must match the
	// whole key, including the key_prefix of the user. Patterns must be unique.
	Keys string `yaml:"keys" reload:"section"`
	// Quorum is the name of the quorum that stores the locks.
	Quorum string `yaml:"quorum" reload:"section"`
	// Mode is where the locks are stored. `redlock`: on the quorum. A majority of its servers must agree to grant a
	// lock. `owner`: in a pool, as ordinary keys. This is for lock libraries that do not work on a quorum. All
	// commands work, but the locks are not safe if the server of the key fails. With `owner`, the only other setting
	// is Keys.
	Mode string `yaml:"mode" reload:"section"`
	// MinTTL is the shortest TTL that clients can request: 10ms to MaxTTL.
	MinTTL Duration `yaml:"min_ttl" reload:"section"`
	// MaxTTL is the longest TTL that clients can request: at most 1h. A server that may have lost locks does not vote
	// on locks until this time has passed.
	MaxTTL Duration `yaml:"max_ttl" reload:"section"`
	// DefaultTTL is the TTL of a lock if the client requests none, for example with SETNX: MinTTL to MaxTTL. With 0s,
	// these commands return an error.
	DefaultTTL Duration `yaml:"default_ttl" reload:"section"`
	// MaxHold is the maximum time for which a client can keep a lock if it extends the lock again and again: MaxTTL
	// to 8760h. 0s means forever.
	MaxHold Duration `yaml:"max_hold" reload:"section"`
	// DriftFactor is the time by which the clocks of the client and the servers can drift apart during the TTL of a lock,
	// as a fraction of this TTL: 0 to 0.1. Ringmain always adds 2 ms to this time.
	DriftFactor float64 `yaml:"drift_factor" reload:"section"`
	// NodeTimeoutFactor is the maximum time that Ringmain waits for the reply of a server, as a fraction of the
	// lock's TTL: 0.001 to 0.25. The result is at least 5ms, and at most the quorum's node_timeout.
	NodeTimeoutFactor float64 `yaml:"node_timeout_factor" reload:"section"`
	// SplitRetries is the number of further attempts if several clients wanted a free lock at the same time, and none
	// of them got a majority: 0 to 20. Ringmain waits 5 to 25 ms before each further attempt.
	SplitRetries int `yaml:"split_retries" reload:"section"`
	// PadTTL makes the servers keep a lock slightly longer than its TTL. So the client can count the TTL from the
	// moment when it gets the lock. The additional time covers clock drift and the time to take the lock.
	PadTTL bool `yaml:"pad_ttl" reload:"section"`
	// Fencing is whether clients can get a fencing number for a lock: a number that is larger than those of all
	// earlier holders. `auto`: yes, if the quorum has persistence: fsync_always or is embedded. `off`: no.
	Fencing string `yaml:"fencing" reload:"section"`
	// UnknownScripts is what happens if a client runs a script on these keys, and Ringmain does not recognise this
	// script. `reject`: the client gets an error.
	UnknownScripts string `yaml:"unknown_scripts" reload:"section" docs:"-"`
	// AllowDel allows clients to delete locks with DEL and UNLINK, even those of other clients. Then two clients can
	// hold the same lock at the same time.
	AllowDel bool `yaml:"allow_del" reload:"section"`
}

// Counter is a pattern for keys that are counters, with the settings of these counters. If a key matches several
// patterns, the first one applies; patterns of locks come before those of counters. Routes apply only to keys that
// match no pattern.
type Counter struct {
	// Keys is the pattern, with the same syntax and limits as a pattern of locks.
	Keys string `yaml:"keys" reload:"section"`
	// Quorum is the name of the quorum that stores the counters. It must have persistence:
	// fsync_always.
	Quorum string `yaml:"quorum" reload:"section"`
	// Mode is where the counters are stored. `linearizable`: on the quorum. A majority of its servers must agree on
	// every change, and each acknowledged change counts exactly once. `owner`: in a pool, as ordinary keys. All
	// commands work, but a single server does the counting. With `owner`, the only other setting is Keys.
	Mode string `yaml:"mode" reload:"section"`
	// Deadline is the maximum duration of a command: 50ms to 1m. After this time, the command returns an error.
	Deadline Duration `yaml:"deadline" reload:"section"`
	// MaxBatch is the maximum number of commands on one counter that share a round trip to the servers: 1 to 65,536.
	MaxBatch int `yaml:"max_batch" reload:"section"`
	// Read is how Ringmain reads a counter. `consistent_quorum`: Ringmain asks a majority of the servers for the value.
	// If the answers differ, Ringmain makes the servers agree on a value, as for a change. `identity`: Ringmain always
	// makes the servers agree, which takes longer.
	Read string `yaml:"read" reload:"section"`
	// MaxKeys is the maximum number of keys of any kind on a server of the quorum: 1 to 100,000,000. If a server has
	// that many keys, Ringmain creates no new counters. Even deleted counters stay on the servers, so that their old
	// values cannot return.
	MaxKeys int `yaml:"max_keys" reload:"section"`
	// Repair is what happens if a server has lost its data. `auto`: Ringmain copies the data back from the other
	// servers. `off`: the server does not vote until you change this setting to `auto`. All patterns of counters
	// on a quorum must have the same value.
	Repair string `yaml:"repair" reload:"section"`
}

// DefaultQuorum is a quorum with all defaults. It has no servers yet.
func DefaultQuorum() *Quorum {
	return &Quorum{Persistence: fsyncAlways, NodeTimeout: maxNodeTimeout, Timeouts: QuorumTimeouts{Connect: 500 * Millisecond}}
}

// DefaultLock has the defaults for locks. It has no pattern yet.
func DefaultLock() Lock {
	return Lock{
		Mode: "redlock", MinTTL: 100 * Millisecond, MaxTTL: Minute, DriftFactor: 0.01, NodeTimeoutFactor: 0.05,
		SplitRetries: 3, PadTTL: true, Fencing: "auto", UnknownScripts: "reject",
	}
}

// DefaultCounter has the defaults for counters. It has no pattern yet.
func DefaultCounter() Counter {
	return Counter{
		Mode: "linearizable", Deadline: 2 * Second, MaxBatch: 4096, Read: "consistent_quorum", MaxKeys: 1_000_000, Repair: "auto",
	}
}

func (q *Quorum) setDefaults()  { *q = *DefaultQuorum() }
func (l *Lock) setDefaults()    { *l = DefaultLock() }
func (c *Counter) setDefaults() { *c = DefaultCounter() }
