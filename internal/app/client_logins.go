package app

import (
	"fmt"
	"slices"
	"sync"

	"ringmain/internal/config"
	"ringmain/internal/fleet/rotation"
	"ringmain/proxy/users"
)

// clientLogins has the passwords that the listeners accept under one configuration, for the comparison with other members. Any goroutine
// may use it.
type clientLogins struct {
	mu   sync.Mutex
	list []rotation.Login // in the order of the configuration
}

// add returns the function that sets the passwords of a login.
func (c *clientLogins) add(login rotation.Login) (set func(password, previous string)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := len(c.list)
	c.list = append(c.list, login)
	return func(password, previous string) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.list[i].Password, c.list[i].Previous = password, previous
	}
}

// currentLogins is pools.Settings.Logins.
func (a *App) currentLogins() []rotation.Login {
	c := a.logins.Load()
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.list)
}

// accountLogin describes an account on the listeners of a pool, or of "". That of an operator may have another password on each machine.
func accountLogin(cfg *config.Config, u config.User, pool string) rotation.Login {
	isForApplications := u.Access != "admin" || u.Name == users.Default
	login := rotation.Login{Name: "account " + u.Name, Roams: isForApplications && slices.ContainsFunc(cfg.Listeners, config.Listener.IsSentinel)}
	if pool != "" {
		login.Name += " of pool " + pool
	}
	return login
}

// sentinelLogin describes the own login of listener number i. Members match their Sentinel listeners by their order.
func sentinelLogin(cfg *config.Config, i int) rotation.Login {
	number := 0
	for _, l := range cfg.Listeners[:i+1] {
		if l.IsSentinel() {
			number++
		}
	}
	return rotation.Login{Name: fmt.Sprintf("Sentinel listener %d", number), Roams: true}
}
