package direct

import (
	"crypto/tls"
	"log/slog"
	"maps"
	"slices"

	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
)

// Endpoint has the login and the encryption for one address.
type Endpoint struct {
	config.ServerAccess
	Certificates *credentials.Certificates // nil without TLS
	login        *credentials.Login        // as Access.Login
}

// At returns the Endpoint for an address: its own settings, or else those of the pool.
func (a *Access) At(address string) Endpoint {
	var e Endpoint
	if len(a.own) > 0 {
		e = a.own[config.NormalAddress(address)]
	}
	if !e.OwnAuth {
		e.Auth, e.login = a.Config.Auth, a.Login
	}
	if !e.OwnTLS {
		e.Secure, e.Certificates = a.Config.Secure, a.Certificates
	}
	return e
}

// Account returns the login for connections on an event loop.
func (e Endpoint) Account() backend.Account {
	account := backend.Account{Username: e.Auth.Username, PasswordInFile: e.Auth.Password.File() != ""}
	if e.login != nil {
		account.Password, account.NextPassword = e.login.Password, e.login.Next
	} else {
		account.Password, account.NextPassword = e.Auth.Password.Reveal, e.Auth.NextPassword
	}
	return account
}

// tlsFor returns the value of health.Target.TLS.
func (e Endpoint) tlsFor(address string) func() *tls.Config {
	if e.Certificates == nil {
		return nil
	}
	return func() *tls.Config { return e.Certificates.For(address, &e.Secure) }
}

// WithAddresses returns a copy of a with other settings, whose entries of addresses it reads. They have no logins yet.
func (a *Access) WithAddresses(cfg *config.Pool, log *slog.Logger) (_ *Access, err error) {
	with := *a
	with.Config, with.own = cfg, map[string]Endpoint{}
	for _, s := range cfg.Addresses {
		e := Endpoint{ServerAccess: s}
		if s.Secure.On {
			if e.Certificates, err = credentials.ReadCertificates(s.Path(a.pool)+".tls", s.Secure.Files(), log, credentials.ForServers); err != nil {
				return nil, err
			}
		}
		with.own[config.NormalAddress(s.Address)] = e
	}
	return &with, nil
}

// WithLogins returns a copy of a with a login for each section auth. loginOf is a method of credentials.Passwords, or returns nil.
func (a *Access) WithLogins(loginOf func(path string, s config.Secret) *credentials.Login) *Access {
	with := *a
	with.Login, with.own = loginOf(a.loginPath(Endpoint{}), a.Config.Auth.Password), maps.Clone(a.own)
	for address, e := range with.own {
		if e.OwnAuth {
			e.login = loginOf(a.loginPath(e), e.Auth.Password)
			with.own[address] = e
		}
	}
	return &with
}

// Logins returns the results of WithLogins, by path.
func (a *Access) Logins() map[string]*credentials.Login {
	logins := map[string]*credentials.Login{a.loginPath(Endpoint{}): a.Login}
	for _, e := range a.own {
		if e.OwnAuth {
			logins[a.loginPath(e)] = e.login
		}
	}
	return logins
}

// Including returns a copy of a that also has the entries of addresses of next, which win over its own.
func (a *Access) Including(next *Access) *Access {
	with := *a
	with.own = map[string]Endpoint{}
	maps.Copy(with.own, a.own)
	maps.Copy(with.own, next.own)
	return &with
}

// Remembering returns a copy of a that also has the entries of former for the addresses that a does not mention at all.
func (a *Access) Remembering(former *Access) *Access {
	with := *a
	with.own = map[string]Endpoint{}
	maps.Copy(with.own, a.own)
	for address, e := range former.own {
		if _, has := a.own[address]; !has && !a.lists(e.Address) {
			with.own[address] = e
		}
	}
	return &with
}

// lists reports whether the nodes have an address, in any spelling.
func (a *Access) lists(address string) bool {
	isSame := func(other string) bool { return config.NormalAddress(other) == config.NormalAddress(address) }
	return slices.ContainsFunc(a.Config.Nodes, func(n config.Node) bool { return slices.ContainsFunc(n.Servers(), isSame) })
}

// loginPath returns the path of the section auth that applies to e.
func (a *Access) loginPath(e Endpoint) string {
	if e.OwnAuth {
		return e.Path(a.pool) + ".auth"
	}
	return "pools." + a.pool + ".auth"
}

// tlsPath returns the path of the section tls that applies to e.
func (a *Access) tlsPath(e Endpoint) string {
	if e.OwnTLS {
		return e.Path(a.pool) + ".tls"
	}
	return "pools." + a.pool + ".tls"
}
