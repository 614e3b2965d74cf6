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

func (a Address) isLoopback() bool { return tenure.IsLoopback(net.JoinHostPort(a.Host, a.Port)) }

// Proxy is one proxy that serves a name.
type Proxy struct {
	// ID has 40 hexadecimal digits, like the run id of a Redis.
	ID string
	// Address is that of the listener for which the name stands.
	Address Address
	// Sentinels has its Sentinel listeners, in the order of its configuration.
	Sentinels []Address
	// Away is set if its clients should use another proxy.
	Away bool
}

// sentinel returns the address of the proxy's Sentinel listener that corresponds to listener number rank of this proxy.
func (p Proxy) sentinel(rank int) (Address, bool) {
	if rank >= len(p.Sentinels) {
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
}

// named returns the proxy to which a client at a host:port is sent.
func (m *Master) named(client string) Proxy {
	if m.Roster != nil {
		if member, ok := m.Roster.Named(client); ok {
			return Proxy{ID: member.ID, Address: ParseAddress(member.Address)}
		}
	}
	isAlternative := func(p Proxy) bool { return !p.Away && (m.Roster == nil || !p.Address.isLoopback()) }
	if i := slices.IndexFunc(m.Others, isAlternative); m.Own.Away && i >= 0 {
		return m.Others[i]
	}
	return m.Own
}

// isDown reports whether no proxy is known that could serve a client.
func (m *Master) isDown(client string) bool { return m.CutOff && m.named(client).Away }

// departures returns the addresses that a client must leave since the earlier state of the same name. host is where it has reached this
// proxy.
func (m *Master) departures(earlier *Master, client, host string) (left []Address) {
	was, now := earlier.named(client), m.named(client)
	switch {
	case now.Away:
		return nil
	case m.Roster != nil && was.Address.on(host) != now.Address.on(host):
		return []Address{was.Address}
	case m.Roster != nil:
		return nil
	}
	if was.ID == earlier.Own.ID && now.ID != m.Own.ID {
		left = append(left, was.Address)
	}
	for _, was := range earlier.Others {
		stays := func(p Proxy) bool { return p.Address == was.Address && !p.Away }
		if !was.Away && !slices.ContainsFunc(m.Others, stays) && was.Address != now.Address {
			left = append(left, was.Address)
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
