package preview

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/config"
)

// Losses returns what clients lose if next replaces current: listeners, logins and Sentinel names.
func Losses(current, next *config.Config) (losses []api.Cost) {
	s := accessEffects(current, next, current.Changes(next))
	for i, text := range s.list() {
		if kind := s.kinds[s.texts[i]]; kind != "" {
			losses = append(losses, api.Cost{Kind: kind, Text: text})
		}
	}
	return losses
}

// lose is add for a sentence that is also a cost of this kind.
func (s *sentences) lose(kind, sentence, name string) {
	s.kinds[sentence] = kind
	s.add(sentence, name)
}

// literal escapes a text that becomes part of a sentence for add.
func literal(text string) string { return strings.ReplaceAll(text, "%", "%%") }

// accessEffects returns the sentences about how clients find Ringmain, connect and log in.
func accessEffects(current, next *config.Config, changes []config.Change) *sentences {
	s, unmatched := newSentences(), slices.Clone(current.Listeners)
	for _, l := range next.Listeners {
		if i := slices.IndexFunc(unmatched, func(old config.Listener) bool { return config.SameAddress(old.Address, l.Address) }); i >= 0 {
			s.logins(current, next, unmatched[i], l)
			s.transport(api.CostListener, l.Address, unmatched[i].Secure, l.Secure)
			unmatched = slices.Delete(unmatched, i, i+1) // several can have port 0
		}
	}
	for _, c := range changes {
		s.listener(c)
		s.user(next, c)
		s.passwords(current, next, c)
	}
	s.sentinelNames(current, next)
	return s
}

// transport adds sentences about the TLS that the clients of an address or a name need.
func (s *sentences) transport(kind, name string, was, is config.ListenerTLS) {
	switch {
	case is.Required() && !was.Required():
		s.lose(kind, "New clients of %s must connect with TLS. Plain clients lose access when they reconnect.", name)
	case was.On && !is.On:
		s.lose(kind, "New clients of %s must connect without TLS. Those with TLS lose access when they reconnect.", name)
	case is.Optional && !was.Optional:
		s.add("Clients of %s can connect with or without TLS.", name)
	}
	switch {
	case is.RequiresCertificate() && !was.RequiresCertificate():
		s.lose(kind, "New clients of %s need a certificate.", name)
	case was.On && was.ClientCAFile == "" && is.ClientCAFile != "":
		s.lose(kind, "New clients of %s that use TLS need a certificate.", name)
	}
}

// logins adds sentences about who can log in on a listener that stays.
func (s *sentences) logins(current, next *config.Config, was, is config.Listener) {
	switch before, after := current.RequiresLogin(was), next.RequiresLogin(is); {
	case after && !before:
		s.lose(api.CostLogin, "Clients of %s must log in before they can do anything else.", is.Address)
	case before && !after:
		s.add("Clients of %s no longer need a login.", is.Address)
	}
	if was.IsSentinel() != is.IsSentinel() {
		return
	}
	if was.HasOwnLogin() {
		s.sentinelLogin(was, is)
	}
	remaining := map[string]config.User{}
	for _, u := range usersOf(next, is) {
		remaining[u.Name] = u
	}
	for _, u := range usersOf(current, was) {
		switch now, stays := remaining[u.Name]; {
		case !stays && hasUser(next, u.Name):
			s.lose(api.CostLogin, "Clients of "+literal(is.Address)+" can no longer log in as %s.", u.Name)
		case stays && now.Pool != u.Pool && !is.IsSentinel(): // for Changes, these are two accounts
			s.changedPasswords(u.Name, u, now)
		}
	}
}

// sentinelLogin adds a sentence about the own login that a Sentinel listener has had.
func (s *sentences) sentinelLogin(was, is config.Listener) {
	account := func(a config.Auth) config.User {
		return config.User{Name: cmp.Or(a.Username, "default"), Password: a.Password, PreviousPassword: a.PreviousPassword}
	}
	before, after := account(was.Auth), account(is.Auth)
	name := before.Name + " on the Sentinel listener " + is.Address
	if !is.HasOwnLogin() || before.Name != after.Name {
		s.lose(api.CostLogin, "Clients lose the login of %s.", name)
		return
	}
	s.changedPasswords(name, before, after)
}

// usersOf returns the accounts in users that can log in on a listener.
func usersOf(c *config.Config, l config.Listener) []config.User {
	return slices.DeleteFunc(slices.Clone(c.Users), func(u config.User) bool {
		if l.IsSentinel() {
			return !l.AcceptUsers
		}
		return !u.ValidFor(l.Pool)
	})
}

func hasUser(c *config.Config, name string) bool {
	return slices.ContainsFunc(c.Users, func(u config.User) bool { return u.Name == name })
}

// sentinelNames adds sentences about the names that are gone, or stand for something else.
func (s *sentences) sentinelNames(current, next *config.Config) {
	before, after := current.SentinelNames(), next.SentinelNames()
	earlier, variants := current.SentinelVariants(), next.SentinelVariants()
	for _, name := range slices.Sorted(maps.Keys(before)) {
		i, stays := after[name]
		if !stays {
			s.lose(api.CostSentinelName, "Sentinel clients no longer find %s. To keep a name, list it in sentinel_names of its listener.", name)
			continue
		}
		was, is := current.Listeners[before[name]], next.Listeners[i]
		if from, to := otherPool(current, next, was, is); from != to {
			s.lose(api.CostSentinelName, "Sentinel clients of %s get other data: pool "+literal(to)+" instead of "+literal(from)+
				". To keep a name, list it in sentinel_names of its listener.", name)
		}
		k, hasVariant := variants[i][config.VariantTLS]
		if !config.SameAddress(was.Address, is.Address) && !(hasVariant && config.SameAddress(was.Address, next.Listeners[k].Address)) {
			s.add("Sentinel clients of %s are sent to the listener "+literal(is.Address)+".", name)
			s.transport(api.CostSentinelName, "the Sentinel name "+name, was.Secure, is.Secure)
		}
		s.variants(name, was, is, earlier[before[name]], variants[i])
	}
}

// variants adds sentences about the variants that a name loses. It stands for the listener was, and then for is.
func (s *sentences) variants(name string, was, is config.Listener, before, after map[config.Variant]int) {
	_, hadTLS := before[config.VariantTLS]
	if _, hasTLS := after[config.VariantTLS]; hadTLS && !hasTLS && !is.Secure.On {
		s.lose(api.CostSentinelName, "Sentinel clients of %s lose their listener with TLS. To keep one, give it the same "+
			"sentinel_names as the plain listener.", name)
	}
	losesReplica := func(withTLS bool) bool { return hasReplica(before, withTLS) && !hasReplica(after, withTLS) }
	if !was.Secure.Required() && losesReplica(false) || (was.Secure.On || hadTLS) && losesReplica(true) {
		s.lose(api.CostSentinelName, "Sentinel clients of %s lose their replica. To keep one, add a listener with mode: replica, "+
			"and the pool and TLS of their master.", name)
	}
}

// hasReplica reports whether a client that asks with or without TLS finds a replica among the variants of a name.
func hasReplica(variants map[config.Variant]int, withTLS bool) bool {
	replica := config.VariantReplica
	if _, found := variants[config.VariantTLS]; found && withTLS {
		replica = config.VariantTLSReplica
	}
	_, found := variants[replica]
	return found
}

// otherPool returns the pools in which the clients of two listeners find some key. They are equal if there is no difference, apart from
// changed routes for prefixes, which keysThatMove reports.
func otherPool(current, next *config.Config, was, is config.Listener) (from, to string) {
	routes := []config.Route{{}}
	if was.Pool != is.Pool {
		routes = slices.Concat(routes, current.Routes, next.Routes)
	}
	for _, r := range routes {
		from, to = cmp.Or(was.Pool, current.PoolFor(r.Prefix)), cmp.Or(is.Pool, next.PoolFor(r.Prefix))
		isRenamed := next.Pools[from] == nil && config.SamePlacement(current.Pools[from], next.Pools[to])
		if from != to && !isRenamed {
			return from, to
		}
	}
	return "", ""
}
