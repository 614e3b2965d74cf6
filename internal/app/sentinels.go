package app

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/fleet/presence"
	"ringmain/internal/pools"
	"ringmain/proxy/sentinel"
	"ringmain/proxy/tenure"
)

// leaveTimeout limits how long a stopping member waits for the store to take its notice.
const leaveTimeout = time.Second

// sentinels connects the listeners with `mode: sentinel` to the listeners that they name.
type sentinels struct {
	directory sentinel.Directory

	mu        sync.Mutex
	names     map[string]namedListener
	addresses []string // of the Sentinel listeners
	secure    []int    // the positions of those with TLS
	watches   map[pools.Charge]*runningWatch
}

// namedListener is the listener for which a name stands.
type namedListener struct {
	address string
	// variants has the addresses of the name's further listeners, by presence.VariantKey.
	variants map[string]string
	watch    *presence.Watch // nil if it needs no tenures
	pools    []string        // that its clients can use
	vitals   vitals
}

type runningWatch struct {
	*presence.Watch
	stop context.CancelFunc
}

// nameListeners gives the listeners their names in a configuration whose pools are in force. list has its listeners, in the same order. It
// returns the Office of each, or nil. A variant has that of the named listener.
func (a *App) nameListeners(cfg *config.Config, list []*listener) []*tenure.Office {
	s := &a.sentinels
	var unused []*runningWatch
	defer func() {
		a.publishNames()
		leave(a.taskCtx, unused)
		for _, w := range unused {
			w.stop()
		}
	}()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.addresses, s.secure = nil, nil
	agree := false
	var asked []config.Listener
	for i, l := range cfg.Listeners {
		if l.IsSentinel() {
			if l.Secure.On {
				s.secure = append(s.secure, len(s.addresses))
			}
			s.addresses = append(s.addresses, announced(l, list[i].Addr()))
			agree, asked = l.Agree, append(asked, l)
		}
	}
	offices := make([]*tenure.Office, len(list))
	told, used := map[pools.Charge]presence.Listeners{}, map[pools.Charge][]string{}
	reached := map[pools.Charge][]config.Listener{} // to which clients are sent
	earlier, variants := s.names, cfg.SentinelVariants()
	s.names = map[string]namedListener{}
	for name, i := range cfg.SentinelNames() {
		charge, names := a.pools.ChargeOf(cfg.Listeners[i])
		named := namedListener{address: announced(cfg.Listeners[i], list[i].Addr()), variants: map[string]string{}, pools: names,
			vitals: earlier[name].vitals}
		named.vitals.take(a.pools.Vitals(names), time.Now())
		if charge.Pool != "" {
			named.watch = a.watchFor(charge)
			offices[i] = named.watch.Office()
		}
		reached[charge] = append(reached[charge], cfg.Listeners[i])
		for v, k := range variants[i] {
			reached[charge] = append(reached[charge], cfg.Listeners[k])
			named.variants[presence.VariantKey(name, v)], offices[k] = announced(cfg.Listeners[k], list[k].Addr()), offices[i]
		}
		if charge.Pool != "" {
			if used[charge] == nil {
				told[charge] = presence.Listeners{Masters: map[string]string{}, Variants: map[string]string{}, Sentinels: s.addresses,
					Secure: s.secure, Agree: agree}
			}
			told[charge].Masters[name] = named.address
			maps.Copy(told[charge].Variants, named.variants)
			used[charge] = append(used[charge], names...)
		}
		s.names[name] = named
	}
	for charge, w := range s.watches {
		if used[charge] == nil {
			unused = append(unused, w)
			delete(s.watches, charge)
			continue
		}
		w.Office().SetPools(used[charge])
		w.SetListeners(withTransport(told[charge], slices.Concat(asked, reached[charge])))
	}
	return offices
}

// withTransport returns told with OnlyTLS and OnlyPlain, which follow from all listeners in it.
func withTransport(told presence.Listeners, all []config.Listener) presence.Listeners {
	told.OnlyTLS = !slices.ContainsFunc(all, func(l config.Listener) bool { return !l.Secure.Required() })
	told.OnlyPlain = !slices.ContainsFunc(all, func(l config.Listener) bool { return l.Secure.On })
	return told
}

// watchFor returns the Watch for a charge, and starts it if it is new. sentinels.mu must be locked.
func (a *App) watchFor(charge pools.Charge) *presence.Watch {
	s := &a.sentinels
	if s.watches[charge] == nil {
		w := a.pools.Watch(charge, a.publishNames)
		ctx, stop := context.WithCancel(a.taskCtx)
		if s.watches == nil {
			s.watches = map[pools.Charge]*runningWatch{}
		}
		s.watches[charge] = &runningWatch{w, stop}
		a.background(func(context.Context) error { return w.Run(ctx) })
	}
	return s.watches[charge].Watch
}

// announced returns the address that clients are told for a listener which is bound to an address. It has no host if the listener is on
// all interfaces.
func announced(l config.Listener, bound string) string {
	host, port, _ := net.SplitHostPort(bound)
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsUnspecified() {
		host = ""
	}
	if announcedHost, announcedPort, err := net.SplitHostPort(l.Announce); err == nil {
		host, port = cmp.Or(announcedHost, host), announcedPort
	}
	return net.JoinHostPort(host, port)
}

// publishNames passes the state of all names on to the event loops. Any goroutine may call it.
func (a *App) publishNames() {
	s := &a.sentinels
	s.mu.Lock()
	defer s.mu.Unlock()
	var masters []sentinel.Master
	var bases []*tenure.Tenure
	for _, name := range slices.Sorted(maps.Keys(s.names)) {
		var standing presence.Standing
		named := s.names[name]
		if named.watch != nil {
			standing = named.watch.Standing()
		}
		own := presence.Peer{Incarnation: a.incarnation, Away: standing.Away, Listeners: presence.Listeners{
			Masters: map[string]string{name: named.address}, Variants: named.variants, Sentinels: s.addresses, Secure: s.secure}}
		m := sentinel.Master{Name: name, CutOff: standing.CutOff, Own: proxyFor(name, own), Roster: standing.Rosters[name], Health: named.vitals.health}
		if standing.Basis != nil && !slices.Contains(bases, standing.Basis) {
			bases = append(bases, standing.Basis)
		}
		for _, p := range standing.Peers {
			if _, has := p.Masters[name]; has {
				m.Others = append(m.Others, proxyFor(name, p))
			}
		}
		masters = append(masters, m)
	}
	if was := s.directory.View(); reflect.DeepEqual(masters, was.Masters) && slices.Equal(bases, was.Bases) {
		return
	}
	s.directory.Set(masters, bases...)
	for _, w := range a.loops {
		w.loop.Post(w.sentinel.Refresh) // if the queue is full, the next command of a Sentinel client does it
	}
}

// proxyFor returns what Sentinel clients of a name are told about a proxy that has it.
func proxyFor(name string, peer presence.Peer) sentinel.Proxy {
	variant := func(v config.Variant) sentinel.Address {
		return sentinel.ParseAddress(peer.Variants[presence.VariantKey(name, v)])
	}
	p := sentinel.Proxy{ID: peer.Incarnation, Address: sentinel.ParseAddress(peer.Masters[name]), Away: peer.Away, Secure: peer.Secure,
		OnlyTLS: peer.OnlyTLS, OnlyPlain: peer.OnlyPlain,
		Replica: variant(config.VariantReplica), TLS: variant(config.VariantTLS), TLSReplica: variant(config.VariantTLSReplica)}
	for _, at := range peer.Sentinels {
		p.Sentinels = append(p.Sentinels, sentinel.ParseAddress(at))
	}
	return p
}

// currentWatches returns the watches that are running. Any goroutine may call it.
func (s *sentinels) currentWatches() []*runningWatch {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.watches))
}

// leave sends the Sentinel clients of some watches to other members.
func leave(ctx context.Context, watches []*runningWatch) {
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	var work sync.WaitGroup
	for _, w := range watches {
		work.Go(func() { w.Leave(ctx) })
	}
	work.Wait()
}

// unserved says why this proxy serves no keys, or returns "". Any goroutine may call it.
func (a *App) unserved() string {
	if !a.pools.ServesKeys() {
		return "this proxy can serve no keys: run ringmain status"
	}
	watches := a.sentinels.currentWatches()
	if len(watches) > 0 && !slices.ContainsFunc(watches, func(w *runningWatch) bool { return w.Office().Current() != nil }) {
		return "this proxy takes no clients yet, because it was frozen or cut off"
	}
	return ""
}
