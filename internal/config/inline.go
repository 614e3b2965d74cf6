package config

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// InlinePool is the default name of the only pool of an Inline. Stores and markers have it, so it must never change.
const InlinePool = "main"

// PoolVariable is the environment variable for Inline.Pool. It has no flag, because --pool selects a pool in several commands.
const PoolVariable = "RINGMAIN_POOL"

// ClientPasswordVariable is the environment variable with the password that clients of an Inline need.
const ClientPasswordVariable = "RINGMAIN_CLIENT_PASSWORD"

// serverPasswordVariable takes the place of the servers' password in the text of an Inline.
const serverPasswordVariable = "REDIS_PASSWORD"

// memberMaxPause is moves.max_pause for a member, which has no file in which to raise it. A fleet's switch holds commands for
// longer anyway.
const memberMaxPause = Second

// Inline is a configuration from flags and environment variables. Settings that are empty have their defaults.
type Inline struct {
	// Nodes are URLs or addresses, each perhaps with replicas after a plus. Without any, the pool has embedded servers.
	Nodes []string
	// Pool names the pool, and so its plan in the store.
	Pool          string
	Listen, Admin string
	AllowOpen     bool
	// Login makes clients log in with the password in ClientPasswordVariable.
	Login bool
	// Cluster is set if Nodes belong to a Redis Cluster.
	Cluster bool
	// Data makes this proxy a member of a fleet, and its pool durable. Data, Member and Members are as Data, Address and Members
	// in Raft.
	Data, Member string
	Members      []string
	// Reroute makes the pool a cache. Its proxies agree on the quorum, unless Data is set.
	Reroute bool
	// RerouteTimeout is Reroute in PoolTimeouts. It also applies to the cache of a fleet that this proxy comes to follow.
	RerouteTimeout *Duration
	// StrictKeys and SplitTransactions are as in Pool.
	StrictKeys        bool
	SplitTransactions Splitting
	// Quorum has the URLs or addresses of the servers for locks and counters, in their order.
	Quorum []string
	// Locks and Counters are patterns of keys on the quorum, or the one word "none".
	Locks, Counters []string
	// MaxTTL, DefaultTTL and AllowDel are as in Lock, for all its patterns.
	MaxTTL, DefaultTTL Duration
	AllowDel           bool
	// Databases is as in Config.
	Databases []int
}

// Load validates and resolves the configuration like that of a file. The error is Problems, whose paths are the names of flags
// and variables.
func (in Inline) Load() (*Config, error) {
	if err := in.check(); err != nil {
		return nil, err
	}
	text := tryOut
	if len(in.Nodes)+len(in.Quorum) == 0 {
		text += trialQuorum
	}
	c, d := decodeFile([]byte(text))
	c.Listeners = []Listener{{Address: cmp.Or(in.Listen, c.Listeners[0].Address), AllowOpen: in.AllowOpen}}
	c.Admin.Address = cmp.Or(in.Admin, c.Admin.Address)
	if in.Login {
		c.Users = []User{{Name: "default", PasswordEnv: ClientPasswordVariable, Access: "admin"}}
	}
	p := c.Pools[InlinePool]
	for _, text := range in.Nodes {
		servers := serversOf(text)
		node := Node{Address: servers[0], Weight: 1}
		node.Replicas = append(node.Replicas, servers[1:]...)
		p.Embedded, p.Nodes = 0, append(p.Nodes, node)
	}
	if in.Data != "" {
		c.Topology.Store = raftStore
		c.Topology.Raft = Raft{Address: in.Member, Members: in.Members, Data: in.Data, Secure: c.Topology.Raft.Secure}
	}
	if in.Data != "" && !in.Reroute {
		p.Managed = true
		p.OnNodeDown = wait // ringmain servers can add replicas
		p.Moves.MaxPause = memberMaxPause
	}
	if in.Cluster {
		p.Discovery = byCluster
	}
	p.StrictKeys, p.SplitTransactions = in.StrictKeys, in.SplitTransactions
	if in.RerouteTimeout != nil {
		p.Timeouts.Reroute = *in.RerouteTimeout
	}
	in.addQuorum(c)
	c, err := d.finish(c, "", os.DirFS("/"))
	if problems, is := err.(Problems); is {
		return nil, inlineProblems(problems)
	}
	for _, n := range p.Nodes {
		c.URLs = append(c.URLs, n.Servers()...)
	}
	c.Refusals = inlineProblems(c.Refusals)
	c.Warnings = append(c.Warnings, in.socketWarnings()...)
	// These warnings are about files: nodes without names, and a password that others can read.
	c.Warnings = inlineProblems(slices.DeleteFunc(c.Warnings, func(w Problem) bool {
		return w.Path == "pools.main.nodes" || w.Path == "pools.main.auth.password" || w.Path == "quorums.safe.auth.password"
	}))
	if in.Reroute && len(p.Nodes) == 2 {
		c.Warnings = append(c.Warnings, Problem{Path: "--node or RINGMAIN_NODES", Message: "has 2 servers: " + BothMustAnswer})
	}
	if p.replicas() > 0 && !p.Replicates() {
		c.Warnings = append(c.Warnings, unusedReplicas)
	}
	c.Pools = map[string]*Pool{cmp.Or(in.Pool, InlinePool): p} // last, because inlineNames knows the paths of InlinePool
	return c, nil
}

// unusedReplicas is the warning for an Inline with replicas that is no member, and follows none.
var unusedReplicas = Problem{
	Path:    "--node or RINGMAIN_NODES",
	Message: "the replicas after a plus are not used unless a member sets them up: start one proxy with --data",
}

// LoadAdmin is like the function LoadAdmin.
func (in Inline) LoadAdmin() (Admin, error) {
	v, c := &validator{}, &Config{Admin: Admin{Address: cmp.Or(in.Admin, Default().Admin.Address)}}
	v.admin(c)
	return c.Admin, inlineProblems(v.problems).orNil()
}

// check finds the mistakes for which the messages about a file would not do.
func (in Inline) check() error {
	v := &validator{}
	checkTypedServers(v, "pools.main.nodes", in.Nodes, isNode)
	for _, own := range in.ownAddresses() {
		if _, err := splitAddress(own.text); err != nil && typingHint(own.text) != "" {
			v.problem(own.path, "%v%s", err, typingHint(own.text))
		}
	}
	if a, err := splitAddress(in.Listen); err == nil && !a.local() && (a.host == "" || a.ip.IsValid()) && !in.Login && !in.AllowOpen {
		v.problem("listeners[0]", "other machines could connect to %q without a login: set %s, or accept this with --allow-open or RINGMAIN_ALLOW_OPEN=true", in.Listen, ClientPasswordVariable)
	}
	if in.Pool != "" && !isName(in.Pool) {
		v.problem(PoolVariable, "must be at most 64 letters, digits, hyphens and underscores, is %+q", clip(in.Pool))
	}
	in.checkMember(v)
	in.checkQuorum(v)
	return inlineProblems(v.problems).orNil()
}

// checkTypedServers explains the entries of a list of servers that are not valid.
func checkTypedServers(v *validator, list string, servers []string, isValid func(string) bool) {
	for i, text := range servers {
		if isValid(text) {
			continue
		}
		path, hint := fmt.Sprintf("%s[%d]", list, i), typingHint(text)
		if isURL(text) {
			if _, _, err := parseServer(text); hint != "" {
				v.problem(path, "%v%s", err, hint)
			}
			continue
		}
		if hint == "" && !slices.ContainsFunc(servers[:i], isURL) {
			hint = addressHint(text)
		}
		// The text is not quoted: it may be the piece of a password after a comma.
		v.problem(path, "must be one host:port, or one URL such as redis://user:password@host:6379/0, with a comma in the password as %%2C%s", hint)
	}
}

// checkMember is the part of check about Data, Member and Members.
func (in Inline) checkMember(v *validator) {
	const path = "topology.raft"
	switch {
	case in.Data == "" && (in.Member != "" || len(in.Members) > 0):
		v.problem(path+".data", "is required for a member: give it a folder of its own, such as /var/lib/ringmain")
	case in.Data == "":
	case len(in.Nodes) == 0:
		v.problem(path+".data", "needs servers: give their URLs with --node or RINGMAIN_NODES")
	case in.Cluster:
		v.problem(path+".data", "is only for separate servers, but these are a Redis Cluster, which moves keys itself: leave it out")
	case in.Member == "" && len(in.Members) > 0:
		v.problem(path+".address", "is required with a list of members: give this proxy's own address from that list")
	case in.Member != "" && len(in.Members) == 0:
		v.problem(path+".members", "is required with an own address: list all members, or leave both out for a single one")
	}
}

// setAddress is an address with the path of its setting.
type setAddress struct{ path, text string }

// ownAddresses returns the addresses on which Ringmain listens.
func (in Inline) ownAddresses() []setAddress {
	return []setAddress{{"listeners[0].address", in.Listen}, {"admin.address", in.Admin}}
}

// socketWarnings returns a warning for each path of a socket that looks mistyped.
func (in Inline) socketWarnings() Problems {
	v, all := &validator{}, in.ownAddresses()
	for i, text := range in.Nodes {
		all = append(all, setAddress{fmt.Sprintf("pools.main.nodes[%d]", i), text})
	}
	for _, a := range all {
		if warning := socketWarning(a.text); warning != "" {
			v.problem(a.path, "%s", warning)
		}
	}
	return v.problems
}

// inlineNode matches the path of a node or of a quorum's server, and captures its index.
var inlineNode = regexp.MustCompile(`(?:pools\.main|quorums\.safe)\.nodes\[(\d+)\](\.address)?`)

// inlineEntry matches the path of an entry in another list, and captures the name of the list.
var inlineEntry = regexp.MustCompile(`\b(locks|counters|databases)\[\d+\]`)

// inlineNames has the flags and variables by the paths of their settings.
var inlineNames = strings.NewReplacer(
	"listeners[0].address", "--listen or RINGMAIN_LISTEN", "listeners[0]", "--listen or RINGMAIN_LISTEN",
	"admin.address", "--admin or RINGMAIN_ADMIN", "users[0].password_env", ClientPasswordVariable,
	"topology.raft.data", "--data or RINGMAIN_DATA", "topology.raft.address", "--member or RINGMAIN_MEMBER",
	"topology.raft.members", "--members or RINGMAIN_MEMBERS", "set tls, or let only", "use a file with tls, or let only",
	openListenerCure, "set "+ClientPasswordVariable+", or accept this with --allow-open or RINGMAIN_ALLOW_OPEN=true",
	"with managed: true, is", "with --data, is", "belong to the pool; leave it out", "belong to the pool. Copy the keys to database 0 first",
	"pools.main.database", "the database of the nodes", "pools.main.tls.verify", "the check of the nodes' certificates",
	"pools.main.tls.ca_file", "ssl_ca_certs", "pools.main.tls.cert_file", "ssl_certfile", "pools.main.tls.key_file", "ssl_keyfile",
	"; to use one server for both nodes, give each node a name", ": remove one of them",
	"put its certificate into ca_file, and set verify: ca", "name its certificate with ssl_ca_certs instead",
	"pools.main.timeouts.reroute", "--reroute-timeout or RINGMAIN_REROUTE_TIMEOUT",
	"pools.main.on_node_down", "--reroute or RINGMAIN_REROUTE", "with on_node_down: reroute", "with --reroute",
	"quorums.safe.nodes", "--quorum or RINGMAIN_QUORUM", "quorums.safe.tls.verify", "the check of the quorum's certificates",
	"quorums.safe.tls.ca_file", "the quorum's ssl_ca_certs", "quorums.safe.tls.cert_file", "the quorum's ssl_certfile",
	"quorums.safe.tls.key_file", "the quorum's ssl_keyfile", "quorums.safe", "--quorum or RINGMAIN_QUORUM",
	"locks[].max_ttl", "--max-ttl or RINGMAIN_MAX_TTL", "locks[].min_ttl", "the shortest TTL, which --max-ttl must not be below",
	"locks[].default_ttl", "--default-ttl or RINGMAIN_DEFAULT_TTL", "or min_ttl (", "or from the shortest TTL (", ") to max_ttl (", ") to --max-ttl (",
	"locks[].allow_del", "--allow-del or RINGMAIN_ALLOW_DEL",
	"locks[].keys", "--locks or RINGMAIN_LOCKS", "locks[]", "--locks",
	"counters[].keys", "--counters or RINGMAIN_COUNTERS", "counters[]", "--counters", "databases[]", "--databases or RINGMAIN_DATABASES",
	"pools.main.refuge_database", "the highest refuge", "or set it to", "or use a file, set refuge_database to",
	"; only admin.probe_address may be open", "", `, or "" to turn it off`, "", ": set tls", ": use a file with tls")

// inlineProblems rewrites problems for a user who has no file.
func inlineProblems(all Problems) Problems {
	rename := func(text string) string {
		text = inlineEntry.ReplaceAllString(text, "$1[]")
		return inlineNames.Replace(inlineNode.ReplaceAllStringFunc(text, func(path string) string {
			i, _ := strconv.Atoi(inlineNode.FindStringSubmatch(path)[1])
			if strings.HasPrefix(path, "quorums") {
				return fmt.Sprint("server ", i+1, " of the quorum")
			}
			return fmt.Sprint("node ", i+1)
		}))
	}
	for i, p := range all {
		if p.Path == "databases" {
			p.Path += "[]"
		}
		all[i] = Problem{Path: rename(p.Path), Message: rename(p.Message)}
	}
	return slices.Compact(all) // one flag sets all patterns
}

// tlsText returns the value of the key tls.
func tlsText(t *PoolTLS) string {
	var pairs []string
	for key, text := range t.tlsTexts() {
		if *text != "" {
			pairs = append(pairs, key+": "+quoteYAML(*text))
		}
	}
	if len(pairs) == 0 {
		return strconv.FormatBool(t.On)
	}
	slices.Sort(pairs)
	return "{" + strings.Join(pairs, ", ") + "}"
}

// listText returns a list in one line.
func listText(texts []string) string {
	var quoted []string
	for _, text := range texts {
		quoted = append(quoted, quoteYAML(text))
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

// writeAuth writes the login of a pool or quorum, if it has one, with a variable in place of the password.
func writeAuth(b *strings.Builder, auth *Auth, variable string) {
	if auth.Password.Reveal() != "" {
		b.WriteString("    auth:\n")
		if auth.Username != "" {
			fmt.Fprintf(b, "      username: %s\n", quoteYAML(auth.Username))
		}
		fmt.Fprintf(b, "      password_env: %s  # set it to the password in the URLs, without percent-encoding\n", variable)
	}
}

// InlineText returns the file that is equivalent to c, a result of Inline.Load or Following. It names variables instead of passwords.
func InlineText(c *Config) string {
	var b strings.Builder
	name := c.OnlyPool()
	l, p := c.Listeners[0], c.Pools[name]
	fmt.Fprintf(&b, "listeners:\n  - {address: %s, allow_open: %v}\n", quoteYAML(l.Address), l.AllowOpen)
	fmt.Fprintf(&b, "admin: {address: %s}\n", quoteYAML(c.Admin.Address))
	if len(c.Users) > 0 {
		fmt.Fprintf(&b, "users:\n  - {name: default, password_env: %s, access: admin}\n", ClientPasswordVariable)
	}
	if r := c.Topology.Raft; c.Topology.InRaft() {
		fmt.Fprintf(&b, "topology:\n  store: %s\n  raft:\n    data: %s\n", raftStore, quoteYAML(r.Data))
		if r.Address != "" {
			fmt.Fprintf(&b, "    address: %s\n    members: %s\n", quoteYAML(r.Address), listText(r.Members))
		}
	}
	if c.Topology.Follows() {
		fmt.Fprintf(&b, "topology: {store: %s}\n", followStore)
	}
	if t := c.Topology; t.OnQuorum() {
		fmt.Fprintf(&b, "topology: {store: %s, quorum: %s, max_members: %d}\n", quorumStore, t.Quorum, t.MaxMembers)
	}
	writeQuorum(&b, c)
	if len(c.MayForget) > 0 {
		fmt.Fprintf(&b, "may_forget: %s\n", listText(c.MayForget))
	}
	if len(c.Accept) > 0 {
		fmt.Fprintf(&b, "accept: %s\n", listText(c.Accept))
	}
	fmt.Fprintf(&b, "pools:\n  %s:\n", name)
	if p.Reroutes() {
		fmt.Fprintf(&b, "    on_node_down: %s\n    refuge_database: %d\n", reroute, p.RefugeDatabase)
	}
	if p.Timeouts.Reroute != DefaultPool().Timeouts.Reroute {
		fmt.Fprintf(&b, "    timeouts: {reroute: %v}\n", p.Timeouts.Reroute)
	}
	if p.FromPlan {
		fmt.Fprintf(&b, "    distribution: %s\n    hash: %s\n    hash_tag: %s\n", p.Distribution, p.Hash, quoteYAML(p.HashTag))
	}
	if p.Spread != nil {
		fmt.Fprintf(&b, "    spread: %s\n", listText(p.Spread))
	}
	if p.StrictKeys {
		b.WriteString("    strict_keys: true\n")
	}
	if p.SplitTransactions != Unset {
		fmt.Fprintf(&b, "    split_transactions: %v\n", p.SplitTransactions)
	}
	if p.Managed {
		fmt.Fprintf(&b, "    managed: true\n    on_node_down: %s\n    moves: {max_pause: %v}\n", p.OnNodeDown, p.Moves.MaxPause)
	}
	if p.Embedded > 0 {
		fmt.Fprintf(&b, "    embedded: %d\n", p.Embedded)
		return b.String()
	}
	fmt.Fprintf(&b, "    discovery: %s\n    database: %d\n    tls: %s\n", p.Discovery, p.Database, tlsText(&p.Secure))
	writeAuth(&b, &p.Auth, serverPasswordVariable)
	b.WriteString("    nodes:\n")
	for _, n := range p.Nodes {
		if p.ByCluster() {
			fmt.Fprintf(&b, "      - %s\n", quoteYAML(n.Address))
			continue
		}
		fmt.Fprintf(&b, "      - {name: %s, address: %s", quoteYAML(n.Name), quoteYAML(n.Address))
		if n.Weight != 1 {
			fmt.Fprintf(&b, ", weight: %d", n.Weight)
		}
		if len(n.Replicas) > 0 {
			fmt.Fprintf(&b, ", replicas: %s", listText(n.Replicas))
		}
		b.WriteString("}\n")
	}
	return b.String()
}
