package tenure

import (
	"bytes"
	"crypto/sha256"
	"net"
	"net/netip"
	"slices"
)

// Member is a member that takes the clients of a master name.
type Member struct {
	// ID is its incarnation, and Address the host:port of its listener.
	ID, Address string
	// Stint names the time since it last began to take clients. Ceded has the stints of the members whose clients it has dropped.
	Stint string
	Ceded []string
}

// Roster says which member gets which client of a master name. All members derive theirs from the same register, and so agree. It is
// immutable.
type Roster struct {
	// Host is this machine's address, by which other members know the clients that run here. It may be invalid.
	Host netip.Addr
	// Local has the addresses that count as one client: those of the members' machines, and those from which a service mesh passes
	// clients on.
	Local []netip.Prefix
	// Members lacks those that listen on the loopback interface of another machine.
	Members []Member
}

// Named returns the member to which a client at a host:port is sent: the first in its order, unless its substitute may still have the
// client. ok is false if the client can reach none.
func (r *Roster) Named(client string) (named Member, ok bool) {
	for _, m := range slices.Backward(r.order(client)) {
		if !ok || slices.Contains(named.Ceded, m.Stint) {
			named, ok = m, true
		}
	}
	return named, ok
}

// order returns the members that a client can reach, its favourite first. With rendezvous hashing, a member that comes or goes only
// moves its own clients.
func (r *Roster) order(client string) []Member {
	ip := addressOf(client)
	isLocal := ip.IsLoopback() || ip == r.Host
	list := slices.DeleteFunc(slices.Clone(r.Members), func(m Member) bool { return IsLoopback(m.Address) })
	if len(list) == 0 && isLocal { // only then, because other machines could not give the same answer
		list = slices.Clone(r.Members)
	}
	identity, weights := r.identity(ip).String(), make(map[string][]byte, len(list))
	for _, m := range list {
		sum := sha256.Sum256([]byte(identity + " " + m.Address))
		weights[m.Address] = sum[:]
	}
	slices.SortStableFunc(list, func(a, b Member) int { return bytes.Compare(weights[b.Address], weights[a.Address]) })
	return list
}

// addressOf returns the IP address of a client at a host:port. All clients without one count as one.
func addressOf(client string) netip.Addr {
	from, _ := netip.ParseAddrPort(client)
	return from.Addr().Unmap().WithZone("")
}

// identity returns the address by which all members know a client that this one sees at ip.
func (r *Roster) identity(ip netip.Addr) netip.Addr {
	if slices.ContainsFunc(r.Local, func(p netip.Prefix) bool { return p.Contains(ip) }) {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return ip
}

// IsLoopback reports whether a host:port means another listener on each machine.
func IsLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip, _ := netip.ParseAddr(host)
	return host == "localhost" || ip.IsLoopback()
}
