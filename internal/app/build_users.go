package app

import (
	"fmt"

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
	for _, l := range cfg.Listeners {
		if _, known := sets[l.Pool]; known || !cfg.RequiresLogin(l) {
			continue
		}
		set := users.New(a.users[l.Pool])
		followed = append(followed, addAccounts(set, cfg, l.Pool)...)
		sets[l.Pool] = set.Complete()
	}
	a.passwords.SetAccounts(followed)
	return sets
}

// addAccounts fills a Set with all accounts that can log in on the listeners of a pool. It also returns these
// accounts in the form that credentials.Passwords needs.
func addAccounts(set *users.Set, cfg *config.Config, pool string) (accounts []credentials.Account) {
	for i, u := range cfg.Users {
		if !u.ValidFor(pool) {
			continue
		}
		set.Add(users.User{Name: u.Name, Access: accesses[u.Access], KeyPrefix: u.KeyPrefix}, u.Password.Reveal(), u.PreviousPassword.Reveal())
		accounts = append(accounts, credentials.Account{Place: fmt.Sprintf("users[%d]", i), Password: u.Password, Previous: u.PreviousPassword,
			Changed: func(password, previous string) { set.SetPasswords(u.Name, password, previous) }})
	}
	return accounts
}

var accesses = map[string]command.Access{"read": command.AccessRead, "write": command.AccessWrite, "admin": command.AccessAdmin}
