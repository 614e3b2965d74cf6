package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// convert creates i.cfg, with the listeners, pools and users.
func (i *nutcrackerImport) convert() {
	i.cfg = &Config{Pools: map[string]*Pool{}}
	i.ours = map[string]string{}
	i.names = slices.SortedFunc(maps.Keys(i.pools), func(a, b string) int {
		return cmp.Or(i.lineOf(join("", a))-i.lineOf(join("", b)), strings.Compare(a, b))
	})
	if len(i.names) == 0 && len(i.problems) == 0 {
		i.problems = append(i.problems, Problem{Message: "has no pools"})
	}
	i.leaveOutPools()
	for _, name := range i.names {
		ours := i.poolName(name)
		i.ours[name] = ours
		p := i.pool(join("", name), i.pools[name])
		i.cfg.Pools[ours] = p
		listener := i.listener(join("", name), i.pools[name])
		listener.Mode = ModeStandalone // twemproxy does not answer CLUSTER either
		if len(i.names) > 1 {
			listener.Pool = ours
		}
		i.cfg.Listeners = append(i.cfg.Listeners, listener)
		i.account(name, listener.Pool)
	}
	i.clients()
}

// leaveOutPools removes the pools that Ringmain does not support, so that the others can be converted. If Ringmain
// supports none of the pools, leaveOutPools does nothing, and i.refuse later reports an error for each pool.
func (i *nutcrackerImport) leaveOutPools() {
	served := func(name string) bool {
		return i.pools[name].Redis && i.pools[name].Distribution != "random"
	}
	if !slices.ContainsFunc(i.names, served) {
		return
	}
	i.names = slices.DeleteFunc(i.names, func(name string) bool {
		switch path := join("", name); {
		case served(name):
			return false
		case !i.pools[name].Redis:
			i.note(path, "is left out: it %s", memcachedPool)
		default:
			i.note(path+".distribution", "the pool is left out: %s", randomPool)
		}
		return true
	})
}

// Reasons why Ringmain does not support a pool of twemproxy.
const (
	memcachedPool = "is a pool of memcached servers: Ringmain only supports the Redis protocol, with `redis: true`"
	randomPool    = "random is not supported: it puts a key on any server, so it is rarely found again; use ketama or modula"
)

// poolName converts the name of a pool in twemproxy to one that is valid in Ringmain.
func (i *nutcrackerImport) poolName(name string) string {
	ours := strings.Map(func(r rune) rune {
		if isName(string(r)) {
			return r
		}
		return '-'
	}, name)
	if _, taken := i.cfg.Pools[ours]; taken {
		i.wrong(join("", name), "would be named %q like another pool: rename it", ours)
	} else if ours != name {
		i.note(join("", name), "is renamed to %q, because names can only have letters, digits, - and _", ours)
	}
	return ours
}

// pool converts all settings of a pool, except the address for clients.
func (i *nutcrackerImport) pool(path string, from *nutcrackerPool) *Pool {
	p := DefaultPool()
	p.Distribution, p.Hash, p.HashTag = from.Distribution, from.Hash, from.HashTag
	p.Database = from.RedisDB
	p.Auth.Password = from.RedisAuth
	if i.given(path, "preconnect") {
		p.Preconnect = from.Preconnect
	}
	i.refuse(path, from)
	i.timeout(path, from.Timeout, p)
	if len(from.Servers) > maxEntries {
		i.wrong(path+".servers", "must be at most %d, are %d", maxServers, len(from.Servers))
		return p
	}
	for n, text := range from.Servers {
		node, err := nutcrackerServer(text)
		if err != nil {
			i.wrong(fmt.Sprintf("%s.servers[%d]", path, n), "%v", err)
		}
		p.Nodes = append(p.Nodes, node)
	}
	if from.RedisAuth.Reveal() != "" {
		if p.Database > 0 {
			p.Database = 0
			i.note(path+".redis_db", "is left out: with redis_auth, twemproxy 0.5.0 selects the database before it logs in, which servers refuse, so the keys are in database 0")
		}
		if !utf8.ValidString(from.RedisAuth.Reveal()) {
			i.wrong(path+".redis_auth", "is not UTF-8, which a configuration cannot contain: remove it, and write it to a file for password_file")
		}
	}
	i.leftOut(path, from)
	return p
}

// account adds a user with the password of a pool. Clients of twemproxy log in with the same password that twemproxy
// uses for the servers. pool is the pool of the listener, or "" if the listener has none.
func (i *nutcrackerImport) account(name, pool string) {
	password := i.pools[name].RedisAuth
	if password.Reveal() == "" {
		return
	}
	i.accounts = append(i.accounts, name)
	i.cfg.Users = append(i.cfg.Users, User{Name: "default", Password: password, Access: "admin", Pool: pool})
}

// refuse reports settings that cannot be converted.
func (i *nutcrackerImport) refuse(path string, from *nutcrackerPool) {
	if !from.Redis {
		at := path
		if i.given(path, "redis") {
			at += ".redis"
		}
		i.wrong(at, "%s", memcachedPool)
	}
	v := &validator{}
	switch from.Distribution {
	case "random":
		v.problem(path+".distribution", "%s", randomPool)
	default:
		v.oneOf(path+".distribution", &from.Distribution, "ketama", "modula")
	}
	v.oneOf(path+".hash", &from.Hash, Hashes()[1:]...)
	if from.Listen == "" {
		v.problem(path+".listen", "is missing")
	}
	if len(from.Servers) == 0 {
		v.problem(path+".servers", "is missing, or has no servers")
	}
	for _, f := range v.problems {
		i.wrong(f.Path, "%s", f.Message)
	}
}

// timeout converts the timeout for requests, in milliseconds.
func (i *nutcrackerImport) timeout(path string, ms int, p *Pool) {
	const most = 10 * Minute
	switch request := Duration(min(max(ms, 0), int(Hour/Millisecond))) * Millisecond; {
	case request == 0:
		i.note(path+".timeout", "is not set: twemproxy waits forever, but Ringmain returns an error after %v (timeouts.request)",
			p.Timeouts.Request)
		return
	case request > most:
		i.note(path+".timeout", "is lowered to %v, the maximum of timeouts.request", most)
		p.Timeouts.Request = most
	default:
		p.Timeouts.Request = request
	}
	p.Timeouts.Slow = max(p.Timeouts.Slow, p.Timeouts.Request)
}

// clients converts the limits for the number of clients. In twemproxy, each pool has its own limit. In Ringmain,
// limits.clients counts the clients of all pools together.
func (i *nutcrackerImport) clients() {
	sum, limited, path := 0, 0, ""
	for _, name := range i.names {
		if n := i.pools[name].ClientConnections; n > 0 {
			sum, limited, path = min(sum+min(n, 1_000_000), 1_000_000), limited+1, join("", name)+".client_connections"
		}
	}
	switch {
	case limited == 0:
	case limited < len(i.names):
		i.note(path, "is left out: limits.clients counts the clients of all listeners, and other pools have no limit")
	default:
		i.cfg.Limits.Clients = sum
		if limited > 1 {
			i.note(path, "limits.clients counts the clients of all listeners: it is the sum, %d", sum)
		}
	}
}

// leftOut tells the operator about each setting in the file that twemproxy has, but Ringmain does not.
func (i *nutcrackerImport) leftOut(path string, from *nutcrackerPool) {
	eject := "Ringmain does the same as with false"
	if from.AutoEjectHosts {
		eject = "no counterpart: the keys of a server that is down do not move to other servers, and commands on them return an error until it is back (on_node_down: fail)"
	}
	for _, k := range []struct{ key, why string }{
		{"auto_eject_hosts", eject},
		{"server_retry_timeout", "no counterpart: Ringmain reconnects after 50 ms to 1 s, never with a client's request"},
		{"server_failure_limit", "no counterpart: health checks decide which servers are down (health.fall), and failed connections are noticed at once"},
		{"server_connections", "no counterpart: each event loop (loops) has one connection to each server"},
		{"backlog", "no counterpart: Ringmain uses the maximum of the system"},
		{"tcpkeepalive", "clients of all pools get keep-alives by default (timeouts.client_keepalive)"},
		{"reuseport", "no counterpart: one process serves a port, with several event loops (loops)"},
	} {
		if i.given(path, k.key) {
			i.note(path+"."+k.key, "%s", k.why)
		}
	}
}

// listener converts an address of twemproxy: host:port, or the path of a Unix socket with its mode.
func (i *nutcrackerImport) listener(path string, from *nutcrackerPool) Listener {
	path += ".listen"
	listen := from.Listen
	if strings.HasPrefix(listen, "/") {
		file, mode := listen, ""
		if space := strings.LastIndexByte(listen, ' '); space >= 0 {
			file, mode = strings.TrimRight(listen[:space], " "), listen[space+1:]
		}
		if mode != "0660" && mode != "660" {
			i.note(path, "the socket's mode is always 0660, for its owner and group")
		}
		return Listener{Address: unixPrefix + file}
	}
	l := Listener{Address: listen}
	if colon := strings.LastIndexByte(listen, ':'); colon >= 0 {
		l.Address = hostPort(listen[:colon], listen[colon+1:])
	}
	if a, err := splitAddress(l.Address); err == nil && !a.local() && from.RedisAuth.Reveal() == "" {
		l.AllowOpen = true
		if !i.allowOpen {
			i.note(path, "other machines could connect without a login, so Ringmain will not start: add users, or set allow_open: true for the listener if you want this (--allow-open does)")
		}
	}
	return l
}

// hostPort returns host:port. It adds brackets to an IPv6 address, because twemproxy's configuration has no brackets.
func hostPort(host, port string) string {
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return host + ":" + port
}

// nutcrackerServer parses a server of twemproxy: "host:port:weight name" or "/path:weight name". Like twemproxy, it begins
// at the end of the text. The name of the resulting Node is the text that twemproxy hashes. If the server has no name, this
// is host:port as it is written, or only the host if the port is 11211 (the port of memcached). For a Unix socket without a
// name, it is the path, followed by a colon.
func nutcrackerServer(text string) (Node, error) {
	const format = "must be host:port:weight or /path:weight, with a name after a space if it has one, is %q"
	rest, name := text, ""
	if space := strings.LastIndexByte(rest, ' '); space >= 0 {
		rest, name = rest[:space], rest[space+1:]
	}
	colon := strings.LastIndexByte(rest, ':')
	if colon < 0 {
		return Node{}, fmt.Errorf(format, clip(text))
	}
	weight, err := strconv.ParseUint(rest[colon+1:], 10, 31)
	if err != nil || weight == 0 {
		return Node{}, fmt.Errorf("the weight must be at least 1, is %q in %q", clip(rest[colon+1:]), clip(text))
	}
	rest = rest[:colon]
	if strings.HasPrefix(rest, "/") {
		return Node{Name: cmp.Or(name, rest+":"), Address: unixPrefix + rest, Weight: int(weight)}, nil
	}
	if colon = strings.LastIndexByte(rest, ':'); colon < 0 {
		return Node{}, fmt.Errorf(format, clip(text))
	}
	host, digits := rest[:colon], rest[colon+1:]
	port, err := strconv.ParseUint(digits, 10, 16)
	if err != nil || port == 0 {
		return Node{}, fmt.Errorf("the port must be 1 to 65535, is %q in %q", clip(digits), clip(text))
	}
	label := rest
	if port == 11211 {
		label = host
	}
	return Node{Name: cmp.Or(name, label), Address: hostPort(host, strconv.FormatUint(port, 10)), Weight: int(weight)}, nil
}
