// Package config holds Ringmain's configuration: its types and defaults, the loader for
// the YAML file, and the validation, which reports all errors with their places in the
// file.
//
// An unknown key is an error. A key without a value has its default value. Values can contain environment variables,
// written as ${NAME} or ${NAME:-default}, but keys cannot.
package config

import (
	"slices"

	"ringmain/internal/command"
)

// Config is the whole configuration. Load and Parse return a valid Config. It is also resolved: it contains the
// defaults that depend on the machine, and the secrets from files and environment variables. Nobody changes this
// Config afterwards, so any goroutine may read it.
//
// The comments of the fields with a yaml tag are the configuration reference,
// docs/reference/configuration.md. Fields with the tag docs:"-" have only one legal value and are
// not documented. The tag reload says how a setting is reloaded, see reloadMode.
type Config struct {
	// Listeners are the addresses that clients connect to: 1 to 64. If a listener has no other settings, write just
	// its address.
	Listeners []Listener `yaml:"listeners" reload:"live"`
	Admin     Admin      `yaml:"admin" reload:"live"`
	// Users are the accounts that clients can log in as, at most 1,000. If there are none, clients need no login and
	// can use all commands, as in Redis.
	Users []User `yaml:"users" reload:"live"`
	// Loops is the number of event loops (threads) that serve the clients: 0 to 64. Each event loop has its own connection
	// to every server. 0 means one event loop for each CPU that the process may use, but at most 4. Ringmain takes the
	// number of CPUs from the environment variable GOMAXPROCS. If this variable is not set, the number depends on the CPU
	// quota of the cgroup.
	Loops int `yaml:"loops" reload:"restart,the number of event loops"`
	// Zone is where this proxy runs, such as eu-1a or `${ZONE}`: at most 64 visible ASCII characters. [Reads from
	// replicas](durable.md#read-from-replicas) prefer servers in the same zone.
	Zone     string   `yaml:"zone" reload:"live"`
	Limits   Limits   `yaml:"limits" reload:"live"`
	Timeouts Timeouts `yaml:"timeouts" reload:"live"`
	Drain    Drain    `yaml:"drain" reload:"live"`
	Log      Log      `yaml:"log" reload:"live"`
	Slowlog  Slowlog  `yaml:"slowlog" reload:"live"`
	Tracing  Tracing  `yaml:"tracing" reload:"live"`
	// Pools are the groups of servers, by name: 1 to 64. They can have 1,000 servers in total, including replicas.
	Pools map[string]*Pool `yaml:"pools" reload:"routes"`
	// Routes are the rules that decide which pool a key belongs to, at most 1,000. If several prefixes match a key, the
	// longest one applies; the order of the list does not matter. You need no routes if there is only one pool, or if you
	// set `pool` for every listener.
	Routes []Route `yaml:"routes" reload:"routes"`
	// Databases are the [databases](caches.md#use-further-databases) that caches reroute, and in which the patterns of Locks and
	// Counters apply, such as `[0, 1]`: numbers from 0 to 63, which must include 0. If empty, it is only database 0. In a cache,
	// each needs a refuge of its own, counting down from `refuge_database`.
	Databases []int `yaml:"databases" reload:"live"`
	// Quorums are the groups of servers that store locks and counters, by name: at most 16.
	Quorums map[string]*Quorum `yaml:"quorums" reload:"replace"`
	// Locks are the patterns for keys that are locks, at most 100.
	Locks []Lock `yaml:"locks" reload:"patterns"`
	// Counters are the patterns for keys that are counters on a quorum, at most 100. INCR also works on all other
	// keys, but then a single server does the counting, as in Redis.
	Counters []Counter `yaml:"counters" reload:"patterns"`
	// MayForget are the patterns for locks, queues and lists of tags that a cache [may lose](caches.md#what-a-cache-refuses), at most 100. It
	// refuses all others. RINGMAIN_MAY_FORGET adds to them.
	MayForget []string `yaml:"may_forget" reload:"live"`
	// Accept names the [risks](guarantees.md#accept-a-risk) that you accept, and that Ringmain would otherwise refuse. RINGMAIN_ACCEPT adds to them.
	Accept   []string `yaml:"accept" reload:"live"`
	Topology Topology `yaml:"topology" reload:"restart,how proxies agree on rerouting"`

	// PoolOrder has the names of the pools in the order of the file.
	PoolOrder []string `yaml:"-"`
	// URLs has the addresses of the servers that flags or variables have named. It is nil for a file.
	URLs []string `yaml:"-"`
	// Notes are messages for the log, for example about values that Load or Parse has lowered. Each message is one
	// sentence.
	Notes []string `yaml:"-"`
	// Warnings has a warning for each valid value that is probably a mistake, in the order of the file.
	Warnings []Problem `yaml:"-"`
	// Refusals has the valid settings with which no proxy may serve. Other commands still work with them.
	Refusals Problems `yaml:"-"`
	// Certificates has the certificates that Load or Parse has read, in the order of their paths.
	Certificates []Certificate `yaml:"-"`
}

// Listener is an address that clients connect to.
type Listener struct {
	// Address is the host:port to listen on, such as 127.0.0.1:6380 or [::1]:6380. The host is an IP address or
	// localhost; without a host, Ringmain listens on all interfaces. Port 0 selects a free port. For a Unix socket,
	// write unix: and the absolute path of the socket. Ringmain creates the socket with mode 0660. Each address can
	// be used only once.
	Address string `yaml:"address" reload:"live"`
	// Mode is the kind of server that clients see. With `standalone`, it is a plain Redis, which refuses CLUSTER. With
	// `sentinel`, it is a Sentinel, which serves no keys. With `replica`, it is as with `standalone`, but
	// [Sentinel clients take it for a replica](applications.md#offer-a-replica). If empty, it is a plain Redis that also answers cluster clients.
	Mode string `yaml:"mode" reload:"live"`
	// SentinelNames are the master names under which [Sentinel listeners](applications.md#outlive-a-proxy) name this listener. If empty, one listener
	// of each pool has the pool's name. That of the default route's pool, or else usually of the first listener's pool, also has `mymaster`.
	SentinelNames []string `yaml:"sentinel_names" reload:"live"`
	// Agree makes the Sentinel listeners of a fleet's members [give each client the same answer](applications.md#let-the-members-agree), so
	// that a short stall costs no connection. It takes effect once all members have it, and has none on other proxies.
	Agree bool `yaml:"agree" reload:"live"`
	// Auth is the login that a listener with `mode: sentinel` requires. Users apply there only with AcceptUsers.
	Auth Auth `yaml:"auth" reload:"live"`
	// AcceptUsers lets all accounts in `users` log in on a listener with `mode: sentinel`, because some clients have only one
	// password for the Sentinel and the master. The listener then requires a login, even without Auth.
	AcceptUsers bool `yaml:"accept_users" reload:"live"`
	// Announce is the host:port that CLUSTER SLOTS, SHARDS and NODES and Sentinel listeners return, for clients behind a port mapping or a
	// load balancer. Without a host, only the port is replaced. If empty, they return the address at which Ringmain has
	// accepted the client.
	Announce string `yaml:"announce" reload:"live"`
	// Pool is the name of a pool. All clients of this listener then store their keys in this pool. If empty, the
	// routes select the pool of each key.
	Pool   string      `yaml:"pool" reload:"live"`
	Secure ListenerTLS `yaml:"tls" reload:"live"`
	// AllowOpen allows clients without a login and without a client certificate. If it is false, Ringmain refuses to start with such a
	// listener if other machines can reach it, or if it is a TCP port in front of servers that need a password.
	AllowOpen bool `yaml:"allow_open" reload:"live"`
}

// The values of Listener.Mode, besides "".
const (
	ModeStandalone = "standalone"
	ModeSentinel   = "sentinel"
	ModeReplica    = "replica"
)

// UnmarshalText reads a listener that is written as just its address.
func (l *Listener) UnmarshalText(text []byte) error {
	l.Address = string(text)
	return nil
}

// ListenerTLS is the encryption of client connections. Clients must then use TLS 1.2 or later. The files are in PEM
// format. When a file changes, Ringmain reads it again. If the new content is invalid, Ringmain keeps using the
// previous content. Unix sockets cannot use TLS.
type ListenerTLS struct {
	// On is set if the file turns TLS on.
	On bool `yaml:"-"`
	// CertFile is the file with the certificate that Ringmain presents to clients. If there are intermediate
	// certificates, they come after it in the same file. CertFile and KeyFile are required.
	CertFile string `yaml:"cert_file" reload:"live"`
	// KeyFile is the file with the private key of the certificate.
	KeyFile string `yaml:"key_file" reload:"live"`
	// ClientCAFile is a file with the certificates of one or more CAs. If you set it, clients need a certificate that
	// one of these CAs has signed.
	ClientCAFile string `yaml:"client_ca_file" reload:"live"`
	// Optional also accepts clients without TLS on the same port, so that applications can switch one by one. These need no
	// certificate, even with ClientCAFile. Remove it when `ringmain status` names no more of them.
	Optional bool `yaml:"optional" reload:"live"`
}

// Required reports whether clients without TLS are refused.
func (t ListenerTLS) Required() bool { return t.On && !t.Optional }

// RequiresCertificate reports whether clients without a certificate are refused.
func (t ListenerTLS) RequiresCertificate() bool { return t.ClientCAFile != "" && !t.Optional }

func (t *ListenerTLS) turnOn() { t.On = true }

// Admin is the HTTP server for monitoring and operators. Its two addresses need different ports, and no listener may use
// these ports.
type Admin struct {
	// Address is where Ringmain serves /livez, /readyz, /servez, /metrics, /version and /api, the API for operators. Reading
	// requires no login, so only this machine can connect: the address is a host:port with a loopback IP address or
	// localhost. Port 0 selects a free port. With "", Ringmain opens no such port.
	Address string `yaml:"address" reload:"live"`
	// ProbeAddress is a second address, to which other machines can also connect. It serves only /livez, /readyz, /servez and
	// /metrics. It is a host:port with an IP address or localhost; without a host, Ringmain listens on all
	// interfaces. Port 0 selects a free port. If empty, there is no second address.
	ProbeAddress string `yaml:"probe_address" reload:"live"`
	// Remote makes ProbeAddress serve /api, too, so that commands such as ringmain restore work from other machines. Each request
	// there needs the token, even one that only reads. The token is not encrypted on its way, so use this only in a network that
	// you trust.
	Remote bool `yaml:"remote" reload:"live"`
	// TokenFile is a file with a token: visible ASCII characters without spaces. Line breaks at the end are ignored.
	// All changes then require this token, even from root. The commands ringmain drain, undrain, adopt, servers, reload
	// and clean read it from this file. Without a token, they work for root and Ringmain's own user, and changes over HTTP
	// are refused.
	TokenFile string `yaml:"token_file" reload:"live"`
	// TokenEnv is the name of an environment variable with the token, instead of TokenFile.
	TokenEnv string `yaml:"token_env" reload:"live"`
	// Token is the token itself, in a resolved configuration.
	Token Secret `yaml:"-"`
}

// User is an account that clients can log in as, with AUTH or HELLO. If there are accounts, clients must log in
// before they can do anything else.
//
// In a resolved configuration, Password and PreviousPassword hold the passwords, even if these come from files or
// environment variables. The fields for files and variables are then empty.
type User struct {
	// Name is the name of the user: at most 64 visible ASCII characters. AUTH with only a password logs in as the
	// user called default. Names must be unique, except between users of different pools.
	Name string `yaml:"name" reload:"live"`
	// Password is the password itself. Give exactly one of Password, PasswordFile and PasswordEnv.
	Password Secret `yaml:"password" reload:"live"`
	// PasswordFile is a file with the password. Line breaks at its end are ignored. When the file changes, the new
	// password is valid without a restart. Clients that are logged in stay logged in.
	PasswordFile string `yaml:"password_file" reload:"live"`
	// PasswordEnv is the name of an environment variable with the password.
	PasswordEnv string `yaml:"password_env" reload:"live"`
	// PreviousPassword is a second password that is also valid. With it, clients can still log in with the old
	// password after you have changed the password, as docs/machines.md#change-passwords explains. Remove it when all clients use the
	// new password. Give at most one of PreviousPassword, PreviousPasswordFile and PreviousPasswordEnv.
	PreviousPassword Secret `yaml:"previous_password" reload:"live"`
	// PreviousPasswordFile is a file with the previous password. It works like PasswordFile, but may be empty.
	PreviousPasswordFile string `yaml:"previous_password_file" reload:"live"`
	// PreviousPasswordEnv is the name of an environment variable with the previous password.
	PreviousPasswordEnv string `yaml:"previous_password_env" reload:"live"`
	// Access is what the user may do: `read`; `write`, which includes reading; or `admin`, which
	// is everything. docs/reference/commands.md lists what each command needs.
	Access string `yaml:"access" reload:"live"`
	// AllowCommands are further commands that the user may execute, such as `[keys, flushdb, client list]`. A name such as `client`
	// stands for all its subcommands. The user's scripts can only call FLUSHALL, FLUSHDB and SWAPDB if the user may.
	AllowCommands []string `yaml:"allow_commands" reload:"live"`
	// KeyPrefix is a prefix that Ringmain adds to every key and channel of the user, and removes from replies. So the
	// user sees no other keys. It has at most 256 visible ASCII characters. Users with the same prefix share their
	// keys. No prefix may be the beginning of another prefix. If the prefix contains a whole hash tag, such as
	// {shop}:, all keys of the user are on one server.
	KeyPrefix string `yaml:"key_prefix" reload:"live"`
	// Pool limits the account to the listeners of this pool. If empty, the account is valid on all listeners.
	// Accounts of different pools may have the same name. If no account is valid on a listener, its clients need no
	// login, and can use all commands except those that need admin.
	Pool string `yaml:"pool" reload:"live"`
}

// RequiresLogin reports whether clients of l have to log in with an account.
func (c *Config) RequiresLogin(l Listener) bool {
	if l.IsSentinel() {
		return l.HasOwnLogin() || l.AcceptUsers && len(c.Users) > 0
	}
	return slices.ContainsFunc(c.Users, func(u User) bool { return u.ValidFor(l.Pool) })
}

// HasOwnLogin reports whether the listener has a login in Auth.
func (l Listener) HasOwnLogin() bool { return l.Auth.hasLogin() }

// ValidFor reports whether clients of a listener can log in as u. pool is the pool of the listener, or "" if the listener
// has none.
func (u *User) ValidFor(pool string) bool { return u.Pool == "" || u.Pool == pool }

// Allowed returns the commands in AllowCommands. The configuration must be valid.
func (u *User) Allowed() command.Set {
	var commands []*command.Command
	for _, name := range u.AllowCommands {
		commands = append(commands, command.Named(name))
	}
	return command.SetOf(commands...)
}

// Drain is how Ringmain stops after SIGTERM or Ctrl-C.
type Drain struct {
	// Delay is the time for which Ringmain still accepts clients after the signal: 0s to 10m. During this time,
	// /readyz already returns an error, so that load balancers stop sending clients.
	Delay Duration `yaml:"delay" reload:"live"`
	// Timeout is the maximum time for which Ringmain waits for unfinished commands when Delay has passed: 100ms to 24h.
	// Then it disconnects the clients that are still waiting for a reply.
	Timeout Duration `yaml:"timeout" reload:"live"`
}

// Log is the log, which goes to standard error.
type Log struct {
	// Level is the minimum level of messages: `debug`, `info`, `warn` or `error`. Only `debug` shows keys; the others show patterns.
	Level string `yaml:"level" reload:"live"`
	// Format is the format of messages: `text` or `json`. Each message has one line.
	Format string `yaml:"format" reload:"live"`
}

// Slowlog is the log of slow commands, which clients read with SLOWLOG.
type Slowlog struct {
	// Threshold is the shortest duration of a slow command: 0s to 1h. Ringmain measures the time from the arrival of
	// the command to the end of its reply. With 0s, the log contains all commands. If very many commands are slow at
	// the same time, the log contains only the first ones and the slowest.
	Threshold Duration `yaml:"threshold" reload:"live"`
	// Entries is the maximum number of commands in the log: 0 to 10,000. If the log is full, each new command
	// replaces the oldest one. 0 turns the log off.
	Entries int `yaml:"entries" reload:"live"`
}

// Route is a rule that sends all keys with a certain prefix to a pool.
type Route struct {
	// Prefix is the beginning of the keys, including the braces of hash tags: at most 1 KiB. Prefixes must be unique.
	// One route must have no prefix: it applies to all keys that match no other route.
	Prefix string `yaml:"prefix" reload:"section"`
	// Pool is the name of the pool.
	Pool string `yaml:"pool" reload:"section"`
}

// Limits are the limits for clients and memory. Sizes are in bytes.
type Limits struct {
	// Clients is the maximum number of clients that are connected at the same time: 1 to 1,000,000. Each needs a file
	// descriptor, and less than 1 KiB of memory while it is idle.
	Clients int `yaml:"clients" reload:"live"`
	// Request is the maximum size of a request: 1KiB to 1GiB. Ringmain keeps the whole request in memory.
	Request Size `yaml:"request" reload:"live"`
	// Arguments is the maximum number of arguments in a request: 16 to 16,777,216.
	Arguments int `yaml:"arguments" reload:"live"`
	// ClientOutput is the maximum amount of memory for the unread replies and the pending requests of one client:
	// 1MiB to 16GiB, and at most a quarter of Memory.
	ClientOutput Size `yaml:"client_output" reload:"live"`
	// NodeQueue is the maximum amount of memory for the pending requests to one server, in all event loops together:
	// 1MiB to 16GiB, and at most a quarter of Memory.
	NodeQueue Size `yaml:"node_queue" reload:"live"`
	// Memory is the maximum amount of memory for all buffers and waiting commands: 16MiB to 1024GiB. 0 means 1GiB, or half of the
	// memory limit of the cgroup if that is less.
	Memory Size `yaml:"memory" reload:"live"`
}

// Timeouts are the timeouts of client connections.
type Timeouts struct {
	// ClientIdle is the time after which Ringmain disconnects a client that sends nothing: 1s to 8760h. 0s means
	// never.
	ClientIdle Duration `yaml:"client_idle" reload:"live"`
	// ClientStall is the time after which Ringmain disconnects a client that has unread replies, but neither reads
	// nor sends anything: 100ms to 24h.
	ClientStall Duration `yaml:"client_stall" reload:"live"`
	// ClientKeepalive is the time after which a silent client gets a TCP keep-alive, so that firewalls and balancers keep its
	// connection: 5s to 2h. 0s means never.
	ClientKeepalive Duration `yaml:"client_keepalive" reload:"live"`
}

// Default returns a configuration in which every setting has its default. It has no pools. Settings
// whose defaults depend on the machine, such as Loops, are still 0.
func Default() *Config {
	return &Config{
		Listeners: []Listener{{Address: "127.0.0.1:6380"}},
		Admin:     Admin{Address: "127.0.0.1:9380"},
		Limits: Limits{
			Clients:      10_000,
			Request:      64 * MiB,
			Arguments:    1 << 20,
			ClientOutput: 128 * MiB,
			NodeQueue:    128 * MiB,
		},
		Timeouts: Timeouts{ClientStall: 30 * Second, ClientKeepalive: 30 * Second},
		Drain:    Drain{Timeout: 30 * Second},
		Slowlog:  Slowlog{Threshold: 10 * Millisecond, Entries: 128},
		Tracing:  Tracing{Slow: true},
		Log:      Log{Level: "info", Format: "text"},
		Topology: Topology{Store: localStore, Etcd: Etcd{Prefix: "ringmain/"}, ZooKeeper: ZooKeeper{Prefix: "/ringmain"}},
	}
}
