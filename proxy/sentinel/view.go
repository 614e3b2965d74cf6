package sentinel

import (
	"cmp"
	"net"
	"slices"
	"sync/atomic"

	"ringmain/proxy/tenure"
)

// Address is where clients reach a listener.
type Address struct {
	// Host is "" for a listener of this proxy on all interfaces. It then stands for the host at which the client has reached the proxy.
	Host string
	Port string
}

// ParseAddress splits a host:port.
func ParseAddress(text string) Address {
	host, port, _ := net.SplitHostPort(text)
	return Address{host, port}
}

// on fills in a missing host.
func (a Address) on(host string) Address { return Address{cmp.Or(a.Host, host), a.Port} }

// String returns host:port.
func (a Address) String() string { return net.JoinHostPort(a.Host, a.Port) }

func (a Address) isLoopback() bool { return tenure.IsLoopback(a.String()) }

// Proxy is one proxy that serves a name.
type Proxy struct {
	// ID has 40 hexadecimal digits, like the run id of a Redis.
	ID string
	// Address is that of the listener for which the name stands.
	Address Address
	// Replica, TLS and TLSReplica are those of the name's variants (see config.Variant), or zero.
	Replica, TLS, TLSReplica Address
	// Sentinels has its Sentinel listeners, in the order of its configuration. Secure has the positions of those known to have TLS.
	Sentinels []Address
	Secure    []int
	// OnlyTLS and OnlyPlain are set if it is known to refuse all other clients.
	OnlyTLS, OnlyPlain bool
	// Away is set if its clients should use another proxy.
	Away bool
}

// listeners returns the master and the replica for a client that asks with or without TLS. replica is zero if there is none.
func (p Proxy) listeners(hasTLS bool) (master, replica Address) {
	if hasTLS && p.TLS != (Address{}) {
		return p.TLS, p.TLSReplica
	}
	return p.Address, p.Replica
}

// sentinel returns the address of the proxy's Sentinel listener that corresponds to listener number rank of this proxy. If that has TLS, so
// has the result, where possible.
func (p Proxy) sentinel(rank int, hasTLS bool) (Address, bool) {
	if hasTLS && len(p.Secure) > 0 && !slices.Contains(p.Secure, rank) {
		rank = p.Secure[0]
	}
	if rank < 0 || rank >= len(p.Sentinels) {
		return Address{}, false
	}
	return p.Sentinels[rank], true
}

// Master is what this proxy knows about one name.
type Master struct {
	Name string
	Own  Proxy
	// Others has the other members, those first that should get this proxy's clients.
	Others []Proxy
	// CutOff is set if Own is away because it cannot serve.
	CutOff bool
	// Roster is nil unless the members agree.
	Roster *tenure.Roster
	Health Health
}

// Health is this proxy's view of the pools behind a name, for monitoring.
type Health struct {
	// NodeDown is set if a node has been down for a while, and Unserved if this proxy has served no key at all.
	NodeDown, Unserved bool
	// Replicas is the lowest number of replicas in sync that any node has.
	Replicas int
	// Quorum is how many members a failover needs. NoQuorum is set if none can be decided now.
	Quorum   int
	NoQuorum bool
	// Follows is set if this proxy does not see the store, so that NoQuorum can be missing.
	Follows bool
}

// named returns the proxy to which a client at a host:port is sent.
func (m *Master) named(client string) Proxy {
	if m.Roster != nil {
		if member, ok := m.Roster.Named(client); ok {
			return m.proxyOf(member)
		}
	}
	isAlternative := func(p Proxy) bool { return !p.Away && (m.Roster == nil || !p.Address.isLoopback()) }
	if i := slices.IndexFunc(m.Others, isAlternative); m.Own.Away && i >= 0 {
		return m.Others[i]
	}
	return m.Own
}

// proxyOf returns a member of the roster, with the addresses that all members tell.
func (m *Master) proxyOf(member tenure.Member) (p Proxy) {
	if i := slices.IndexFunc(m.Others, func(p Proxy) bool { return p.ID == member.ID }); i >= 0 {
		p = m.Others[i]
	} else if member.ID == m.Own.ID {
		p = m.Own
	}
	p.ID, p.Address, p.Away = member.ID, ParseAddress(member.Address), false
	for _, at := range []*Address{&p.Replica, &p.TLS, &p.TLSReplica} {
		if *at != (Address{}) && m.Roster.Host.IsValid() {
			*at = at.on(m.Roster.Host.String())
		}
	}
	return p
}

// isDown reports whether no proxy is known that could serve a client. The Health of one that is away says nothing about its substitute.
func (m *Master) isDown(client string) bool {
	if m.Own.Away && !m.named(client).Away {
		return false
	}
	return m.CutOff && m.Own.Away || m.Health.Unserved
}

// departures returns the proxies that a client must leave since the earlier state of the same name. host is where it has reached this
// proxy.
func (m *Master) departures(earlier *Master, client, host string, hasTLS bool) (left []Proxy) {
	was, now := earlier.named(client), m.named(client)
	from, _ := was.listeners(hasTLS)
	to, _ := now.listeners(hasTLS)
	switch {
	case now.Away:
		return nil
	case m.Roster != nil && from.on(host) != to.on(host):
		return []Proxy{was}
	case m.Roster != nil:
		return nil
	}
	if was.ID == earlier.Own.ID && now.ID != m.Own.ID {
		left = append(left, was)
	}
	for _, was := range earlier.Others {
		stays := func(p Proxy) bool { return p.Address == was.Address && !p.Away }
		if !was.Away && !slices.ContainsFunc(m.Others, stays) && was.Address != now.Address {
			left = append(left, was)
		}
	}
	return left
}

// View has all names, sorted. It is immutable.
type View struct {
	Masters []Master
	// Epoch grows with each View of a Directory.
	Epoch uint64
	// Bases has the tenures on which the answers depend.
	Bases []*tenure.Tenure
}

// isOutdated reports whether other members may have taken this one's clients since the View was made. The next one follows soon.
func (v *View) isOutdated() bool {
	return slices.ContainsFunc(v.Bases, func(t *tenure.Tenure) bool { return !t.Valid() })
}

// find returns the Master with a name, or nil.
func (v *View) find(name string) *Master {
	if i := slices.IndexFunc(v.Masters, func(m Master) bool { return m.Name == name }); i >= 0 {
		return &v.Masters[i]
	}
	return nil
}

// Directory has the current View for all loops. The zero value has no names.
type Directory struct{ view atomic.Pointer[View] }

// Set replaces the names. Loop.Refresh must then be called on each loop. Only one goroutine at a time may call Set.
func (d *Directory) Set(masters []Master, bases ...*tenure.Tenure) {
	d.view.Store(&View{Masters: masters, Epoch: d.View().Epoch + 1, Bases: bases})
}

// View returns the current View. Any goroutine may call it.
func (d *Directory) View() *View {
	if v := d.view.Load(); v != nil {
		return v
	}
	return &noNames
}

var noNames View
