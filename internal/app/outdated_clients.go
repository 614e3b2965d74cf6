package app

import (
	"context"
	"slices"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/ioloop"
	"ringmain/proxy/login"
)

// censusTimeout limits the wait for the event loops. A blocked one is a finding of its own.
const censusTimeout = 2 * time.Second

// outdatedClients returns the clients that the last step of a change would refuse. Outside of such a change, it looks at no client.
// Any goroutine may call it.
func (a *App) outdatedClients() (list []api.OutdatedClients) {
	isOptional := slices.ContainsFunc(a.cfg().Listeners, func(l config.Listener) bool { return l.Secure.Optional })
	rotates := a.passwords.Rotates()
	if !isOptional && !rotates {
		return nil
	}
	census := a.takeCensus()
	if isOptional {
		list = appendOutdated(list, census, api.PlainClients)
	}
	if rotates {
		list = appendOutdated(list, census, api.PreviousPassword)
	}
	return list
}

// takeCensus counts the outdated clients of all event loops.
func (a *App) takeCensus() login.Census {
	ctx, cancel := context.WithTimeout(context.Background(), censusTimeout)
	defer cancel()
	parts := make(chan login.Census, len(a.loops))
	ioloop.AwaitAll(ctx, ioloop.Receive, a.loops, func(w *worker, done func()) {
		defer done()
		part := login.Census{}
		for _, s := range w.core.Sessions() {
			if !s.Gone() {
				part.Count(s)
			}
		}
		w.sentinel.CountOutdated(part)
		w.core.Logins.CountArrivals(part)
		parts <- part
	})
	census := login.Census{}
	for range len(parts) {
		census.Add(<-parts)
	}
	return census
}

// appendOutdated appends the clients for one kind of finding, if there are any.
func appendOutdated(list []api.OutdatedClients, census login.Census, kind string) []api.OutdatedClients {
	var sum login.Tally
	var accounts []string
	for g, t := range census {
		if g.Plain != (kind == api.PlainClients) {
			continue
		}
		sum.Add(t)
		if g.OfSentinel {
			accounts = append(accounts, g.Account+" (Sentinel)")
		} else if g.Account != "" {
			accounts = append(accounts, g.Account)
		}
	}
	if sum.Connected+sum.Arrived == 0 {
		return list
	}
	slices.Sort(accounts)
	slices.Sort(sum.Addresses)
	return append(list, api.OutdatedClients{Kind: kind, Connected: sum.Connected, Arrived: sum.Arrived, Span: login.Recent,
		Accounts: accounts, Addresses: sum.Addresses})
}
