package pools

import (
	"cmp"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/ioloop"
	"ringmain/internal/pools/direct"
)

// A server slot gets other addresses over time, and a reload can change the entries of addresses while the pool keeps its connections.
// So each new connection looks up its login and encryption by its address, in the Access that is in force then.

// dial is the value of backend.Options.Dial.
func (p *pool) dial(loop ioloop.Loop, address string, timeout time.Duration, h ioloop.Handler) {
	a := p.access.Load()
	dialer(a)(loop, a.Aliases.Of(address), timeout, h)
}

// ownAccount is the value of backend.Options.OwnAccount.
func (p *pool) ownAccount(address string) (backend.Account, bool) {
	a := p.access.Load()
	if e := a.At(a.Aliases.Of(address)); e.OwnAuth {
		return e.Account(), true
	}
	return backend.Account{}, false
}

// dialer returns a function that connects an event loop to the servers of a.
func dialer(a *direct.Access) backend.DialFunc {
	if a.Primaries != nil {
		return throughSentinels(a, hostDialer(a))
	}
	return hostDialer(a)
}

// hostDialer is dialer for ordinary addresses.
func hostDialer(a *direct.Access) backend.DialFunc {
	plain := func(loop ioloop.Loop, address string, timeout time.Duration, h ioloop.Handler) {
		loop.Dial(cmp.Or(a.Config.Through[address], address), timeout, h)
	}
	return func(loop ioloop.Loop, address string, timeout time.Duration, h ioloop.Handler) {
		dial, e := plain, a.At(address)
		if e.Certificates != nil {
			dial = e.Certificates.Dialer(&e.Secure)
		}
		if e.Secure.Optional {
			dial = backend.OptionalTLS(plain, dial)
		}
		dial(loop, address, timeout, h)
	}
}

// useLogin makes a login the one in force, so that its file is watched.
func (p *pool) useLogin(login *credentials.Login) {
	login.Use()
	login.OnChange(func() { // ask again soon, because servers may accept the new password
		for slot := range p.Options {
			p.checks.monitor.Suspect(slot, false)
		}
		p.source.soon()
	})
}

// admitAddresses gives a pool that stays the entries of addresses in draft, before any loop gets its new servers. The former entries stay
// until the result is passed to configure, when no loop has the servers any more that have left.
func (p *pool) admitAddresses(draft *direct.Access) *direct.Access {
	now := p.access.Load()
	inForce := now.Logins()
	next := draft.WithLogins(func(path string, s config.Secret) *credentials.Login {
		login := inForce[path]
		if login == nil {
			login = p.all.passwords.Draft(path, s)
			p.useLogin(login)
		}
		return login
	})
	next.Primaries, next.Aliases = now.Primaries, now.Aliases // the draft may be that of a version which never starts, see keepControllers
	p.access.Store(now.Including(next))
	kept := next.Logins()
	for path := range inForce {
		if kept[path] == nil {
			p.all.passwords.Forget(path)
		}
	}
	return next
}
