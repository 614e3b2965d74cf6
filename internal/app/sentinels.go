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
	"ringmain/internal/pools"
	"ringmain/internal/pools/presence"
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
	watches   map[pools.Charge]*runningWatch
}

// namedListener is the listener for which a name stands.
type namedListener struct {
	address string
	watch   *presence.Watch // nil if it needs no tenures
}

type runningWatch struct {
	*presence.Watch
	stop context.CancelFunc
}

// nameListeners gives the listeners their names in a configuration whose pools are in force. list has its listeners, in the same order. It
// returns the Office of each, or nil.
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
	s.addresses = nil
	agree := false
	for i, l := range cfg.Listeners {
		if l.IsSentinel() {
			s.addresses = append(s.addresses, announced(l, list[i].Addr()))
			agree = l.Agree
		}
	}
	offices := make([]*tenure.Office, len(list))
	masters, used := map[pools.Charge]map[string]string{}, map[pools.Charge][]string{}
	s.names = map[string]namedListener{}
	for name, i := range cfg.SentinelNames() {
		named := namedListener{address: announced(cfg.Listeners[i], list[i].Addr())}
		if charge, names := a.pools.ChargeOf(cfg.Listeners[i]); charge.Pool != "" {
			named.watch = a.watchFor(charge)
			offices[i] = named.watch.Office()
			if masters[charge] == nil {
				masters[charge] = map[string]string{}
			}
			masters[charge][name] = named.address
			used[charge] = append(used[charge], names...)
		}
		s.names[name] = named
	}
	for charge, w := range s.watches {
		if masters[charge] == nil {
			unused = append(unused, w)
			delete(s.watches, charge)
			continue
		}
		w.Office().SetPools(used[charge])
		w.SetListeners(presence.Listeners{Masters: masters[charge], Sentinels: s.addresses, Agree: agree})
	}
	return offices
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
		if w := s.names[name].watch; w != nil {
			standing = w.Standing()
		}
		m := sentinel.Master{Name: name, CutOff: standing.CutOff, Own: proxyAt(a.incarnation, s.names[name].address, s.addresses, standing.Away)}
		m.Roster = standing.Rosters[name]
		if standing.Basis != nil && !slices.Contains(bases, standing.Basis) {
			bases = append(bases, standing.Basis)
		}
		for _, p := range standing.Peers {
			if address, has := p.Masters[name]; has {
				m.Others = append(m.Others, proxyAt(p.Incarnation, address, p.Sentinels, p.Away))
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

func proxyAt(id, address string, sentinels []string, away bool) sentinel.Proxy {
	p := sentinel.Proxy{ID: id, Address: sentinel.ParseAddress(address), Away: away}
	for _, at := range sentinels {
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
