package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	maxListeners = 64
	maxRoutes    = 1000
	maxPrefix    = 1024
	// Reserved is the prefix of keys that clients cannot use.
	Reserved = "__ringmain:"
)

// Validate returns all errors in c as Problems, without line numbers. Validate does not read the files and environment
// variables that contain secrets.
func (c *Config) Validate() error { return c.check().orNil() }

// validator collects errors, and hints about valid values that are probably mistakes. Most of its methods check the
// setting or section that they are named after. path is the place of this setting in the configuration, such as
// pools.main.
type validator struct{ problems, hints Problems }

// problem adds an error about the value at path.
func (v *validator) problem(path, format string, args ...any) {
	v.problems = append(v.problems, Problem{Path: path, Message: fmt.Sprintf(format, args...)})
}

// inRange adds an error unless least <= value <= most.
func inRange[T cmp.Ordered](v *validator, path string, value, least, most T) {
	if value < least || value > most {
		v.problem(path, "must be %v to %v, is %v", least, most, value)
	}
}

// oneOf adds an error unless value is one of the allowed words. It ignores upper and lower case, and changes an allowed
// value to the usual spelling, for example from `Fail` to `fail`.
func (v *validator) oneOf(path string, value *string, allowed ...string) {
	if i := slices.IndexFunc(allowed, func(a string) bool { return strings.EqualFold(a, *value) }); i >= 0 {
		*value = allowed[i]
		return
	}
	text := allowed[0]
	if n := len(allowed) - 1; n > 0 {
		text = strings.Join(allowed[:n], ", ") + " or " + allowed[n]
	}
	v.problem(path, "must be %s, is %q", text, clip(*value))
}

// check checks all settings. It also corrects the spelling of some values, see oneOf.
func (c *Config) check() Problems {
	v := &validator{}
	v.listeners(c)
	v.admin(c)
	v.users(c)
	inRange(v, "loops", c.Loops, 0, 64)
	v.zoneName("zone", c.Zone)
	v.limits(c.Limits)
	if idle := c.Timeouts.ClientIdle; idle != 0 && (idle < Second || idle > 8760*Hour) {
		v.problem("timeouts.client_idle", "must be 0s, or %v to %v, is %v", Second, 8760*Hour, idle)
	}
	inRange(v, "timeouts.client_stall", c.Timeouts.ClientStall, 100*Millisecond, 24*Hour)
	if period := c.Timeouts.ClientKeepalive; period != 0 && (period < 5*Second || period > 2*Hour) {
		v.problem("timeouts.client_keepalive", "must be 0s, or %v to %v, is %v", 5*Second, 2*Hour, period)
	}
	inRange(v, "drain.delay", c.Drain.Delay, 0, 10*Minute)
	inRange(v, "drain.timeout", c.Drain.Timeout, 100*Millisecond, 24*Hour)
	inRange(v, "slowlog.threshold", c.Slowlog.Threshold, 0, Hour)
	inRange(v, "slowlog.entries", c.Slowlog.Entries, 0, 10_000)
	v.tracing(&c.Tracing)
	v.oneOf("log.level", &c.Log.Level, "debug", "info", "warn", "error")
	v.oneOf("log.format", &c.Log.Format, "text", "json")
	v.topology(&c.Topology)
	v.pools(c.Pools)
	v.rerouting(c)
	v.databases(c)
	v.routes(c)
	v.unusedPools(c)
	v.quorumKeys(c)
	v.nearCaches(c)
	v.risks(c)
	return v.problems
}

// limits checks the section limits.
func (v *validator) limits(l Limits) {
	inRange(v, "limits.clients", l.Clients, 1, 1_000_000)
	inRange(v, "limits.request", l.Request, KiB, GiB)
	inRange(v, "limits.arguments", l.Arguments, 16, 1<<24)
	inRange(v, "limits.client_output", l.ClientOutput, MiB, 16*GiB)
	inRange(v, "limits.node_queue", l.NodeQueue, MiB, 16*GiB)
	if l.Memory != 0 {
		inRange(v, "limits.memory", l.Memory, 16*MiB, 1024*GiB)
	}
}

// listeners checks all listeners. Two listeners must not use the same address.
func (v *validator) listeners(c *Config) {
	if len(c.Listeners) == 0 || len(c.Listeners) > maxListeners {
		v.problem("listeners", "must be 1 to %d addresses, are %d", maxListeners, len(c.Listeners))
		return
	}
	var before []address
	for i, l := range c.Listeners {
		path := fmt.Sprintf("listeners[%d]", i)
		if l.Pool != "" {
			v.poolName(path+".pool", l.Pool, c.Pools)
		}
		v.listenerMode(path+".mode", &c.Listeners[i].Mode)
		v.announce(path+".announce", l.Announce)
		a, err := splitAddress(l.Address)
		before = append(before, a)
		if err != nil {
			v.problem(path+".address", "%v", err)
			continue
		}
		v.listener(path+".address", l, a, c.isProtected(l))
		v.listenerTLS(path+".tls", &l.Secure, a)
		if first := slices.IndexFunc(before[:i], a.collides); first >= 0 {
			v.problem(path+".address", "is already used by listeners[%d], %q", first, clip(c.Listeners[first].Address))
		}
	}
	v.sentinelListeners(c)
}

// isProtected reports whether clients of l need an account or a certificate.
func (c *Config) isProtected(l Listener) bool {
	return c.RequiresLogin(l) || l.Secure.RequiresCertificate()
}

// listener checks the address of a listener. protected says whether its clients need an account or a certificate.
func (v *validator) listener(path string, l Listener, a address, protected bool) {
	switch {
	case a.local():
	case !a.ip.IsValid() && a.host != "":
		v.problem(path, "must be an IP address or localhost, with a port, or unix:/path, is %q", clip(l.Address))
	case !l.AllowOpen && !protected && l.Secure.ClientCAFile != "":
		v.problem(path, "with tls.optional, other machines could connect to %q without a certificate: remove it, require a login, or set allow_open: true", clip(l.Address))
	case !l.AllowOpen && !protected && l.IsSentinel():
		v.problem(path, "other machines could ask %q for the addresses of the proxies without a login: set allow_open: true, as most Sentinel clients need, or set auth or tls.client_ca_file", clip(l.Address))
	case !l.AllowOpen && !protected:
		v.problem(path, "other machines could connect to %q without a login: use a loopback address, add users, require client certificates (tls.client_ca_file), or set allow_open: true", clip(l.Address))
	}
}

// listenerMode checks the mode of a listener, and corrects its case.
func (v *validator) listenerMode(path string, mode *string) {
	switch lower := strings.ToLower(*mode); lower {
	case "", ModeStandalone, ModeSentinel, ModeReplica:
		*mode = lower
	default:
		v.problem(path, "must be %s, %s or %s, is %q; leave it out to serve ordinary and cluster clients alike",
			ModeStandalone, ModeSentinel, ModeReplica, clip(*mode))
	}
}

// announce checks the address that a listener announces, which may be empty.
func (v *validator) announce(path, text string) {
	if a, err := splitAddress(text); text != "" && (err != nil || a.port == 0 || a.ip.IsUnspecified()) {
		v.problem(path, "must be the host:port that clients connect to, such as redis.example.com:6379, is %q", clip(text))
	}
}

// listenerTLS checks the TLS settings of the listener with the address a.
func (v *validator) listenerTLS(path string, t *ListenerTLS, a address) {
	switch {
	case !t.On:
	case a.path != "":
		v.problem(path, "Unix sockets do not support TLS, and need no encryption; leave tls out")
	case t.CertFile == "" || t.KeyFile == "":
		v.problem(path, "must have cert_file and key_file")
	}
}

// poolName adds an error if there is no pool with this name.
func (v *validator) poolName(path, name string, pools map[string]*Pool) {
	if _, known := pools[name]; !known && len(pools) > 0 { // without any pools, there is already another error
		v.problem(path, "there is no pool %q; known pools: %s", clip(name), shortList(slices.Sorted(maps.Keys(pools))))
	}
}

// routes checks all routes. Each prefix must be unique, and exactly one route must have no prefix.
func (v *validator) routes(c *Config) {
	if len(c.Routes) == 0 {
		v.withoutRoutes(c)
		return
	}
	if len(c.Routes) > maxRoutes {
		v.problem("routes", "must be at most %d, are %d", maxRoutes, len(c.Routes))
		return
	}
	seen := map[string]int{}
	for i, r := range c.Routes {
		path := fmt.Sprintf("routes[%d]", i)
		v.prefix(path+".prefix", r.Prefix)
		first, twice := seen[r.Prefix]
		switch {
		case !twice:
			seen[r.Prefix] = i
		case r.Prefix == "":
			v.problem(path, "has no prefix, like routes[%d]: only one route can take all other keys", first)
		default:
			v.problem(path+".prefix", "%q is also the prefix of routes[%d]", clip(r.Prefix), first)
		}
		if r.Pool == "" {
			v.problem(path+".pool", "must name a pool")
		} else {
			v.poolName(path+".pool", r.Pool, c.Pools)
		}
	}
	if _, all := seen[""]; !all {
		v.problem("routes", "one route must have no prefix: it takes all other keys")
	}
}

// prefix checks the prefix of a route.
func (v *validator) prefix(path, prefix string) {
	switch {
	case len(prefix) > maxPrefix:
		v.problem(path, "must be at most %d bytes, is %d", maxPrefix, len(prefix))
	case strings.HasPrefix(prefix, Reserved):
		v.problem(path, "keys that begin with %s are reserved for Ringmain", Reserved)
	}
}

// withoutRoutes checks a configuration without routes. If there are several pools, each listener must be bound to one of
// them. Otherwise, Ringmain would not know which pool stores a key.
func (v *validator) withoutRoutes(c *Config) {
	if len(c.Pools) < 2 {
		return
	}
	for i, l := range c.Listeners {
		if l.Pool == "" && !l.IsSentinel() {
			v.problem("pools", "with %d pools, either add routes, or set the pool of each listener (listeners[%d] has none)",
				len(c.Pools), i)
			return
		}
	}
}

// unusedPools adds an error for each pool that stores no keys.
func (v *validator) unusedPools(c *Config) {
	used := map[string]bool{}
	for _, l := range c.KeyListeners() {
		used[l.Pool] = true
	}
	for _, r := range c.Routes {
		used[r.Pool] = true
	}
	if len(c.Routes) == 0 && (used[""] || len(used) == 0) {
		return // either the only pool stores all keys, or withoutRoutes has already reported that routes are missing
	}
	for _, name := range slices.Sorted(maps.Keys(c.Pools)) {
		if !used[name] {
			v.problem(join("pools", name), "is used by no route and no listener")
		}
	}
}

// shortList returns the first 8 names in quotes, and the number of the remaining names.
func shortList(names []string) string {
	const most = 8
	if len(names) == 0 {
		return "none"
	}
	quoted := make([]string, 0, most+1)
	for i, name := range names {
		if i == most {
			quoted = append(quoted, fmt.Sprintf("and %d more", len(names)-i))
			break
		}
		quoted = append(quoted, fmt.Sprintf("%q", clip(name)))
	}
	return strings.Join(quoted, ", ")
}

// admin checks the addresses of the HTTP servers.
func (v *validator) admin(c *Config) {
	a, given := v.httpAddress("admin.address", c.Admin.Address)
	if given && !a.local() {
		v.problem("admin.address", "other machines could reach %q without a login: use a loopback address; only admin.probe_address may be open", clip(c.Admin.Address))
	}
	if c.Admin.source().given() > 1 {
		v.problem("admin", "give either token_file or token_env, not both")
	}
	if c.Admin.Remote && (c.Admin.ProbeAddress == "" || c.Admin.source().given() == 0) {
		v.problem("admin.remote", "needs a port and a token: set admin.probe_address and admin.token_file")
	}
	probe, probed := v.httpAddress("admin.probe_address", c.Admin.ProbeAddress)
	if given && probed && a.collides(probe) {
		v.problem("admin.probe_address", "uses the same port as admin.address %q: choose another one", clip(c.Admin.Address))
	}
	for i, l := range c.Listeners[:min(len(c.Listeners), maxListeners)] {
		at, err := splitAddress(l.Address)
		if err != nil {
			continue
		}
		// Report the error for the listener, because admin.address may be missing in the file: it has a default value.
		path := fmt.Sprintf("listeners[%d].address", i)
		switch {
		case given && at.collides(a):
			v.problem(path, "uses the same port as admin.address %q: change one of them", clip(c.Admin.Address))
		case probed && at.collides(probe):
			v.problem(path, "uses the same port as admin.probe_address %q: change one of them", clip(c.Admin.ProbeAddress))
		}
	}
}

// httpAddress parses the address of an HTTP server. It returns false if text is empty, or if the address is invalid.
func (v *validator) httpAddress(path, text string) (address, bool) {
	if text == "" {
		return address{}, false
	}
	a, err := splitAddress(text)
	if err == nil && a.path == "" && (a.ip.IsValid() || a.host == "" || a.host == "localhost") {
		return a, true
	}
	v.problem(path, `must be an IP address or localhost, with a port, such as 127.0.0.1:9380, or "" to turn it off, is %q`, clip(text))
	return address{}, false
}
