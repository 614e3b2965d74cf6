package credentials

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"ringmain/internal/config"
	"ringmain/internal/servererr"
)

// This file finds the servers that only work with a password which is no longer configured.

// StaleCredential names a server that only works with an earlier password or earlier certificates, which a restart forgets.
type StaleCredential struct {
	// Setting is the path of the section auth or tls.
	Setting, Server string
	// Cause says how the new certificates fail, and TLS has their settings. Both are empty for a password.
	Cause string
	TLS   config.PoolTLS
}

// LoginTrial tries the passwords of a login on one server.
type LoginTrial struct {
	Login  *Login
	Server string
	// Ping sends a request on a new connection, with only this password. It must have a time limit.
	Ping func(ctx context.Context, password string) error
}

// Path returns the path of the login's section.
func (l *Login) Path() string { return l.place }

// Doubts returns a number that grows whenever a server may have begun to rely on an earlier password. It does not block.
func (p *Passwords) Doubts() uint64 { return p.doubts.Load() }

// TryLogins returns the servers that reject the configured passwords, and accept an earlier one. A login without earlier passwords
// causes no connection.
func TryLogins(ctx context.Context, trials []LoginTrial) []StaleCredential {
	found := make([]StaleCredential, len(trials))
	inParallel(len(trials), func(i int) {
		if t := trials[i]; t.Login != nil && t.needsEarlier(ctx) {
			found[i] = StaleCredential{Setting: t.Login.place, Server: t.Server}
		}
	})
	return inOrder(slices.DeleteFunc(found, func(r StaleCredential) bool { return r.Server == "" }))
}

func (t LoginTrial) needsEarlier(ctx context.Context) bool {
	t.Login.all.mu.Lock()
	configured, known := t.Login.configured(), *t.Login.known.Load()
	t.Login.all.mu.Unlock()
	mayWork := func(password string) bool { return Rejection(t.Ping(ctx, password)) == "" }
	works := func(password string) bool {
		err := t.Ping(ctx, password)
		// These errors come after the login.
		return err == nil || servererr.Quotes(err, servererr.NoPermission, servererr.Loading, servererr.Busy, servererr.PrimaryDown)
	}
	earlier := slices.DeleteFunc(slices.Clone(known[len(configured):]), func(p string) bool { return p == "" }) // as in Login.Next
	return len(earlier) > 0 && !slices.ContainsFunc(configured, mayWork) && slices.ContainsFunc(earlier, works)
}

// Rejection returns a clause that says how a server has rejected a login, or "" for any other result. It does not quote the reply, which
// could repeat the password.
func Rejection(err error) string {
	switch {
	case servererr.Quotes(err, servererr.NeedsPassword):
		return "it asks for a password"
	case servererr.QuotesWrongPassword(err), errors.Is(err, servererr.ErrLoginRejected):
		return "it rejects the user or the password"
	case servererr.HasNoPassword(err):
		return "it has no password, and rejects a login"
	}
	return ""
}

// inOrder sorts a list, and removes duplicates.
func inOrder(list []StaleCredential) []StaleCredential {
	slices.SortFunc(list, func(a, b StaleCredential) int {
		return cmp.Or(cmp.Compare(a.Setting, b.Setting), cmp.Compare(a.Server, b.Server))
	})
	return slices.Compact(list)
}

// inParallel calls f with each number below n, for up to maxAsked at a time, and waits.
func inParallel(n int, f func(i int)) {
	var work sync.WaitGroup
	for first := range min(n, maxAsked) {
		work.Go(func() {
			for i := first; i < n; i += maxAsked {
				f(i)
			}
		})
	}
	work.Wait()
}
