package app

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ringmain/internal/admin/findings"
	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/quorums"
	"ringmain/internal/wording"
)

// This file tells operators of servers that only work with a password or certificates which a restart forgets.

// earlierPasswords has the servers that need an earlier password.
type earlierPasswords struct {
	searching sync.Mutex
	found     atomic.Value // []credentials.StaleCredential
}

func (e *earlierPasswords) list() []credentials.StaleCredential {
	list, _ := e.found.Load().([]credentials.StaleCredential)
	return list
}

// watchPasswords searches whenever there is a doubt, and as long as it finds something, until ctx ends.
func (a *App) watchPasswords(ctx context.Context) error {
	for seen := uint64(0); ; {
		pause := time.Second
		if slices.ContainsFunc(a.earlier.list(), func(r credentials.StaleCredential) bool { return r.Setting == etcdLogin }) {
			pause = etcdPause
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause):
		}
		if doubts := a.passwords.Doubts(); doubts != seen || len(a.earlier.list()) > 0 {
			seen = doubts
			a.findEarlierPasswords(ctx)
		}
	}
}

func (a *App) findEarlierPasswords(ctx context.Context) {
	a.earlier.searching.Lock()
	defer a.earlier.searching.Unlock()
	cfg, inForce := a.cfg(), a.passwords.InForce
	a.earlier.found.Store(credentials.TryLogins(ctx, slices.Concat(a.pools.LoginTrials(), quorums.LoginTrials(cfg, inForce), storeLoginTrials(cfg, inForce))))
}

// staleCredentials is admin.Options.StaleCredentials.
func (a *App) staleCredentials() (list []findings.StaleCredential) {
	for _, r := range slices.Concat(a.earlier.list(), a.certificates.StaleCredentials()) {
		list = append(list, findings.StaleCredential{Setting: r.Setting, Server: r.Server, Certificates: r.Cause != ""})
	}
	return list
}

// tryCredentials finds the servers that work now, but would not after a restart with next. It returns a warning for each such
// password, and the error of a reload without --force. Any goroutine may call it.
func (a *App) tryCredentials(next *config.Config) (warnings []api.Cost, refusal error) {
	if next.FollowsFromURLs() { // its reloads follow the fleet, and must not wait for an operator
		return nil, nil
	}
	warnings, refusal = a.tryPasswords(a.reloading.checking, next)
	return warnings, errors.Join(refusal, a.tryCertificates(a.reloading.checking, next),
		quorums.LostServers(a.reloading.checking, a.cfg(), next, a.passwords))
}

func (a *App) tryPasswords(ctx context.Context, next *config.Config) (warnings []api.Cost, refusal error) {
	before, after := a.cfg().ServerPasswords(), next.ServerPasswords()
	changes := map[string]bool{} // only has the logins in doubt, so that a server which hangs delays no other reloads
	for _, r := range a.earlier.list() {
		changes[r.Setting] = false
	}
	for path, is := range after {
		if is.Reveal() == "" && strings.HasPrefix(path, "pools.") { // the pool finds a missing password itself
			continue
		}
		if was, ok := before[path]; ok && (was.Reveal() != is.Reveal() || was.Previous().Reveal() != is.Previous().Reveal()) {
			changes[path] = true
		}
	}
	if len(changes) == 0 {
		return nil, nil
	}
	trials := slices.Concat(a.pools.NextLoginTrials(ctx, next), quorums.LoginTrials(next, a.passwords.Draft), storeLoginTrials(next, a.passwords.Draft))
	trials = slices.DeleteFunc(trials, func(t credentials.LoginTrial) bool {
		_, inDoubt := changes[t.Login.Path()]
		return !inDoubt
	})
	for _, r := range bySetting(credentials.TryLogins(ctx, trials)) {
		text := fmt.Sprintf("%s: the password is rejected by %s. Only an earlier one works, which a restart of Ringmain forgets. "+
			"Correct it, give it to the servers, or keep the earlier one as previous_password", r.Setting, r.Server)
		warnings = append(warnings, api.Cost{Kind: api.CostEarlierPassword, Text: text + "."})
		// A password_file may be ahead of the servers, but a rotation with two passwords must not end before they have followed.
		was := before[r.Setting]
		rotated := was.Previous().Reveal() != "" && was.Previous().Reveal() != was.Reveal()
		if changes[r.Setting] && (after[r.Setting].File() == "" || rotated) {
			refusal = errors.Join(refusal, errors.New(text))
		}
	}
	return warnings, refusal
}

// tryCertificates is for files that have changed in place. For other TLS settings, see LostServers of pools and quorums.
func (a *App) tryCertificates(ctx context.Context, next *config.Config) (refusal error) {
	lost := slices.DeleteFunc(a.certificates.Try(ctx), func(r credentials.StaleCredential) bool {
		return !slices.ContainsFunc(next.TLSSections(func(string) []string { return []string{r.Server} }), func(s config.TLSSection) bool {
			return slices.Contains(s.Servers, r.Server) && *s.Settings == r.TLS
		})
	})
	for _, r := range bySetting(lost) {
		refusal = errors.Join(refusal, fmt.Errorf("%s: its files have changed, and %s would be lost: TLS fails (%s). The earlier contents stay "+
			"in use there until Ringmain restarts. Correct the files, or finish the renewal on the servers", r.Setting, r.Server, r.Cause))
	}
	return refusal
}

// bySetting returns the first element for each setting of a sorted list. Its Server is a phrase that also counts the others.
func bySetting(list []credentials.StaleCredential) (firsts []credentials.StaleCredential) {
	for len(list) > 0 {
		first, n := list[0], 1
		for n < len(list) && list[n].Setting == first.Setting {
			n++
		}
		if first.Server = "the server at " + first.Server; n > 1 {
			first.Server += " and " + wording.Count(n-1, "other server")
		}
		firsts, list = append(firsts, first), list[n:]
	}
	return firsts
}
