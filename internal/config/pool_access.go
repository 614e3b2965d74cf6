package config

import (
	"fmt"
	"slices"
	"strings"
)

// ServerAccess is the login or encryption of a server that differs from the rest of its pool, such as the old server while you move in.
// It also applies while the address is no longer in `nodes`, so keep it until the server has left the pool.
type ServerAccess struct {
	// Address is the server's address, written as in `nodes`.
	Address string `yaml:"address" reload:"section"`
	// Auth is the account on this server, or `{}` for no login. If it is left out, the pool's applies.
	Auth Auth `yaml:"auth" reload:"section"`
	// Secure is the encryption for this server, or `false` for none. If it is left out, the pool's applies.
	Secure PoolTLS `yaml:"tls" reload:"section"`
	// OwnAuth and OwnTLS are set if the file has these sections, which then replace those of the pool as a whole.
	OwnAuth, OwnTLS bool `yaml:"-"`
}

// Path returns the path of the entry in a pool. Unlike an index, it does not depend on the other entries.
func (s ServerAccess) Path(pool string) string {
	return "pools." + pool + ".addresses[" + s.Address + "]"
}

// SameButForPasswords reports whether two entries differ at most in their passwords.
func (s ServerAccess) SameButForPasswords(other ServerAccess) bool {
	s.Auth, other.Auth = Auth{Username: s.Auth.Username}, Auth{Username: other.Auth.Username}
	return s == other
}

// AccessTo returns the login and encryption for an address: its own, or else those of the pool.
func (p *Pool) AccessTo(address string) ServerAccess {
	s := ServerAccess{Address: address}
	if i := p.findAccess(address); i >= 0 {
		s = p.Addresses[i]
	}
	if !s.OwnAuth {
		s.Auth = p.Auth
	}
	if !s.OwnTLS {
		s.Secure = p.Secure
	}
	return s
}

// findAccess returns the index of an address in p.Addresses, or -1.
func (p *Pool) findAccess(address string) int {
	return slices.IndexFunc(p.Addresses, func(s ServerAccess) bool { return NormalAddress(s.Address) == NormalAddress(address) })
}

// ownSections says which settings an entry replaces. It contains no secret.
func (s ServerAccess) ownSections() string {
	switch {
	case s.OwnAuth && s.OwnTLS:
		return "own auth and tls"
	case s.OwnAuth:
		return "own auth"
	}
	return "own tls"
}

// tree returns the entry for Config.Tree, in which an empty section must not look like a missing one.
func (s ServerAccess) tree(set map[string]any) map[string]any {
	if s.OwnAuth && set["auth"] == nil {
		set["auth"] = map[string]any{}
	}
	if s.OwnTLS && !s.Secure.On {
		set["tls"] = false
	}
	return set
}

// eachAccess calls f for each entry of addresses, with its path in the file.
func (p *Pool) eachAccess(poolPath string, f func(path string, s *ServerAccess)) {
	for i := range p.Addresses {
		f(fmt.Sprintf("%s.addresses[%d]", poolPath, i), &p.Addresses[i])
	}
}

// findOwnSections sets ServerAccess.OwnAuth and OwnTLS.
func (d *decoder) findOwnSections(c *Config) {
	for name, p := range c.Pools {
		p.eachAccess(join("pools", name), func(path string, s *ServerAccess) {
			s.OwnAuth, s.OwnTLS = d.given[path+".auth"], d.given[path+".tls"]
		})
	}
}

// keepsConnections reports whether the open connections to the servers that stay in a pool also suit its next version. They can get
// another password, but neither another account nor another encryption.
func keepsConnections(before, after *Pool) bool {
	keeps := true
	before.eachAddress("", func(_, address string) {
		was, is := before.AccessTo(address), after.AccessTo(address)
		if after.Lists(address) && (was.Secure != is.Secure || was.Auth.Username != is.Auth.Username) {
			keeps = false
		}
	})
	return keeps
}

// SameSource reports whether two versions of a pool with discovery find the same servers.
func SameSource(a, b *Pool) bool { return sameDiscovery(a, b) && SameNodes(a, b) }

// maxAccesses limits the entries of addresses in one pool.
const maxAccesses = 100

// poolAccess checks the settings tls and addresses of a pool.
func (v *validator) poolAccess(path string, p *Pool) {
	if len(p.Addresses) > maxAccesses {
		v.problem(path+".addresses", "must be at most %d, are %d", maxAccesses, len(p.Addresses))
		return
	}
	v.tlsSettings(path+".tls", &p.Secure, p.Embedded != 0, slices.IndexFunc(p.Nodes, func(n Node) bool {
		return slices.ContainsFunc(n.Servers(), func(address string) bool { return isUnix(address) && !p.AccessTo(address).OwnTLS })
	}))
	if p.Secure.Optional && p.ByCluster() {
		v.problem(path+".tls.optional", "must be left out with discovery: cluster: its nodes announce separate ports for TLS")
	}
	switch {
	case len(p.Addresses) == 0:
	case p.Embedded != 0:
		v.problem(path+".addresses", "embedded servers have no addresses; use nodes, or leave addresses out")
	case p.Discovery != "static":
		v.problem(path+".addresses", "must be left out with discovery: %s, where addresses change: set auth and tls for the whole pool", clip(p.Discovery))
	default:
		p.eachAccess(path, func(at string, s *ServerAccess) { v.serverAccess(at, s, p) })
		v.sameEncryption(path, p)
	}
}

// serverAccess checks an entry of p.Addresses.
func (v *validator) serverAccess(path string, s *ServerAccess, p *Pool) {
	if isURL(s.Address) || strings.Contains(s.Address, "@") && !isUnix(s.Address) { // it may have a password, which no message may repeat
		v.problem(path+".address", "must be host:port, not a URL: put its login into auth, and write tls: true for rediss://")
		return
	}
	v.serverAddress(path+".address", s.Address)
	if first := p.findAccess(s.Address); &p.Addresses[first] != s {
		v.problem(path+".address", "is the same as that of addresses[%d]: put auth and tls into one entry", first)
	}
	if !s.OwnAuth && !s.OwnTLS {
		v.problem(path, "needs auth, tls or both: write auth: {} for no login, and tls: false for no encryption")
	}
	v.auth(path+".auth", &s.Auth)
	v.tlsSettings(path+".tls", &s.Secure, false, -1)
	if s.Secure.On && isUnix(s.Address) {
		v.problem(path+".tls", "must be false for a Unix socket: Redis supports TLS only over TCP")
	}
}

// sameEncryption checks that the servers of each node can replicate from each other.
func (v *validator) sameEncryption(path string, p *Pool) {
	if !p.Replicates() {
		return
	}
	isPlain := func(address string) bool { return !p.AccessTo(address).Secure.On }
	needsTLS := func(address string) bool { return p.AccessTo(address).Secure.Required() }
	for i, n := range p.Nodes {
		if slices.ContainsFunc(n.Servers(), isPlain) && slices.ContainsFunc(n.Servers(), needsTLS) {
			v.problem(fmt.Sprintf("%s.nodes[%d]", path, i), "has servers with and without TLS, but they replicate from each other at these "+
				"addresses: use TLS for all of them or for none, or set tls.optional: true while you switch them")
		}
	}
}

// accessWarnings adds the warnings about the entries of addresses.
func (v *validator) accessWarnings(path string, p *Pool, d *decoder) {
	listed := map[string]bool{}
	p.eachAddress("", func(_, address string) { listed[NormalAddress(address)] = true })
	p.eachAccess(path, func(at string, s *ServerAccess) {
		v.authWarnings(at+".auth", &s.Auth, d)
		if !listed[NormalAddress(s.Address)] && !p.Moves.KeepsData(s.Address) {
			v.problem(at+".address", "%s is not in nodes: remove this entry once that server has left the pool, or else write its address as it is there", clip(s.Address))
		}
	})
}
