package sentinel

import (
	"cmp"
	"net"
	"slices"
	"sync/atomic"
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
}

// named returns the proxy to which clients are sent.
func (m *Master) named() Proxy {
	if i := slices.IndexFunc(m.Others, func(p Proxy) bool { return !p.Away }); m.Own.Away && i >= 0 {
		return m.Others[i]
	}
	return m.Own
}

// isDown reports whether no proxy is known that could serve clients.
func (m *Master) isDown() bool { return m.CutOff && m.named().Away }

// departures returns the addresses that clients must leave since the earlier state of the same name.
func (m *Master) departures(earlier *Master) (left []Address) {
	now := m.named()
	if now.Away {
		return nil
	}
	if was := earlier.named(); was.ID == earlier.Own.ID && now.ID != m.Own.ID {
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
func (d *Directory) Set(masters []Master) {
	d.view.Store(&View{Masters: masters, Epoch: d.View().Epoch + 1})
}

// View returns the current View. Any goroutine may call it.
func (d *Directory) View() *View {
	if v := d.view.Load(); v != nil {
		return v
	}
	return &noNames
}

var noNames View
