package app

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"ringmain/internal/command"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/proxy/users"
)

// useAccounts creates the accounts of a configuration. The result has a Set of accounts for each pool that listeners
// are bound to. The keys of the map are the names of these pools, and "" for the listeners without a pool. If no
// listener of a pool requires a login, there is no Set for this pool. When a password file changes, its account gets
// the new password.
func (a *App) useAccounts(cfg *config.Config) map[string]*users.Set {
	sets := map[string]*users.Set{}
	var followed []credentials.Account
	logins := &clientLogins{}
	for _, l := range cfg.KeyListeners() {
		if _, known := sets[l.Pool]; known || !cfg.RequiresLogin(l) {
			continue
		}
		set := users.New(a.users[l.Pool])
		followed = append(followed, addAccounts(set, logins, cfg, l.Pool)...)
		sets[l.Pool] = set.Complete()
	}
	ofKeyListeners := slices.Collect(maps.Values(sets))
	for i, l := range cfg.Listeners {
		if !l.IsSentinel() || !cfg.RequiresLogin(l) {
			continue
		}
		key, name := accountsKey(i, l), cmp.Or(l.Auth.Username, users.Default)
		set := users.New(a.users[key])
		if l.HasOwnLogin() {
			set.Add(users.User{Name: name, OfSentinel: true}, l.Auth.Password.Reveal(), l.Auth.PreviousPassword.Reveal())
			share := logins.add(sentinelLogin(cfg, i))
			followed = append(followed, credentials.Account{Place: listenerPath(i) + ".auth", Password: l.Auth.Password, Previous: l.Auth.PreviousPassword,
				PreviousIn: func(next *config.Config) config.Secret { return previousOfListener(next, l) },
				Changed: func(password, previous string) {
					set.SetPasswords(name, password, previous)
					share(password, previous)
				}})
		}
		if l.AcceptUsers {
			set.Accept(ofKeyListeners...)
		}
		sets[key] = set.Complete()
	}
	a.passwords.SetAccounts(followed)
	a.logins.Store(logins) // SetAccounts has given them their passwords
	return sets
}

// accountsKey returns the key of listener number i in the result of useAccounts. A Sentinel listener has an account of its own.
func accountsKey(i int, l config.Listener) string {
	if l.IsSentinel() {
		return listenerPath(i) + l.Address // no pool has such a name, and no listener that takes this position
	}
	return l.Pool
}

// addAccounts fills a Set with all accounts that can log in on the listeners of a pool. It also returns these
// accounts in the form that credentials.Passwords needs.
func addAccounts(set *users.Set, logins *clientLogins, cfg *config.Config, pool string) (accounts []credentials.Account) {
	for i, u := range cfg.Users {
		if !u.ValidFor(pool) {
			continue
		}
		account := users.User{Name: u.Name, Access: accesses[u.Access], Allowed: u.Allowed(), KeyPrefix: u.KeyPrefix}
		set.Add(account, u.Password.Reveal(), u.PreviousPassword.Reveal())
		share := logins.add(accountLogin(cfg, u, pool))
		accounts = append(accounts, credentials.Account{Place: fmt.Sprintf("users[%d]", i), Password: u.Password, Previous: u.PreviousPassword,
			PreviousIn: func(next *config.Config) config.Secret { return previousOfUser(next, u.Name, pool) },
			Changed: func(password, previous string) {
				set.SetPasswords(u.Name, password, previous)
				share(password, previous)
			}})
	}
	return accounts
}

// previousOfUser returns the previous password of the account with a name on the listeners of a pool.
func previousOfUser(cfg *config.Config, name, pool string) config.Secret {
	for _, u := range cfg.Users {
		if u.Name == name && u.ValidFor(pool) {
			return u.PreviousPassword
		}
	}
	return config.Secret{}
}

// previousOfListener returns the previous password of a Sentinel listener from another configuration.
func previousOfListener(cfg *config.Config, running config.Listener) config.Secret {
	for _, l := range cfg.Listeners {
		if config.SameAddress(l.Address, running.Address) && l.HasOwnLogin() && l.Auth.Username == running.Auth.Username {
			return l.Auth.PreviousPassword
		}
	}
	return config.Secret{}
}

var accesses = map[string]command.Access{"read": command.AccessRead, "write": command.AccessWrite, "admin": command.AccessAdmin}
