package replio

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"ringmain/internal/hostname"
	"ringmain/internal/remote"
	"ringmain/internal/replication/replset"
	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

// A replica resolves the host of REPLICAOF for each attempt to connect, and answers nobody meanwhile. So a resolver that hangs would
// stop it just when its primary has died. An IP address avoids that, and cannot lead to a copy from the wrong server: only the
// primary's present process has the replica's password.

// upstreams has the addresses at which a replica may reach its primary.
type upstreams struct {
	// addresses is in the order in which they are tried, and not empty.
	addresses []string
	// best is the one most likely to work. That is the first, unless it means loopback here, and the replica is elsewhere.
	best string
	// own is the result of ownAddress.
	own netip.AddrPort
	// isLocalOnly is set if this proxy reaches the primary on loopback, and the replica is on another machine.
	isLocalOnly bool
}

// after returns the address to try when one has failed.
func (u upstreams) after(failed string) string {
	return u.addresses[(slices.Index(u.addresses, failed)+1)%len(u.addresses)]
}

// sourceFor is hostname.SourceFor, except in tests.
var sourceFor = hostname.SourceFor

// findUpstreams returns the addresses of the primary at name for the replica at an address. route is as in replset.Attach.
//
// An IP address comes first if nothing translates addresses in front of the primary. Otherwise, the name may mean something else to the
// replica, or a TLS router may need it. The name's other addresses follow, because Redis tries only one of them. While the resolver
// fails, the name is left out. If it means loopback here, this machine's addresses towards the replica take the place of its own.
// They also replace the name itself if that means loopback everywhere, and the replica is on another machine.
func findUpstreams(book *hostname.Book, primary remote.Asker, name, replica, route string) (u upstreams, err error) {
	if u.own, err = ownAddress(primary); err != nil && !remote.IsReplyError(err) {
		return u, err
	}
	ips, failure := addressesOf(book, name)
	_, port, _ := net.SplitHostPort(name)
	add := func(address string) {
		if address != "" && !slices.Contains(u.addresses, address) {
			u.addresses = append(u.addresses, address)
		}
	}
	isRemote := !isOnLoopback(book, replica)
	addIP := func(ip netip.Addr) {
		if ip.IsValid() && ip.Zone() == "" && !(ip.IsLoopback() && isRemote) {
			add(net.JoinHostPort(ip.String(), port))
		}
	}
	if failure == nil || !hasName(route) {
		add(route)
	}
	if slices.Contains(ips, u.own.Addr()) && port == strconv.Itoa(int(u.own.Port())) {
		addIP(u.own.Addr())
	}
	if failure == nil {
		add(name)
	}
	for _, ip := range ips {
		addIP(ip)
	}
	if len(u.addresses) == 0 {
		add(name)
	}
	u.best = u.addresses[0]
	if !isRemote || !isOnLoopback(book, name) {
		return u, nil
	}
	u.isLocalOnly = u.own.Addr().IsLoopback()
	peers, _ := addressesOf(book, replica)
	isOnThisMachine := false
	for _, peer := range peers {
		source := sourceFor(peer)
		isOnThisMachine = isOnThisMachine || source == peer
		addIP(source)
	}
	others := slices.DeleteFunc(slices.Clone(u.addresses), func(address string) bool { return address == name })
	if len(others) > 0 && route != name {
		u.best = others[0]
		if isLoopbackEverywhere(name) && !isOnThisMachine {
			u.addresses = others
		}
	}
	return u, nil
}

// isLoopbackEverywhere reports whether host:port has localhost or a loopback address, which lead a replica to its own machine.
func isLoopbackEverywhere(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return strings.EqualFold(strings.TrimSuffix(host, "."), "localhost") || parseAddress(address).Addr().IsLoopback()
}

// addressesOf is Book.Known, also for an IP address.
func addressesOf(book *hostname.Book, address string) ([]netip.Addr, error) {
	if at := parseAddress(address); at.IsValid() {
		return []netip.Addr{at.Addr()}, nil
	}
	return book.Known(address)
}

// chooseUpstream returns the address for the REPLICAOF of an Attach. A replica keeps one of findUpstreams that works, and gets the next
// one if it has failed to reach this process.
func chooseUpstream(book *hostname.Book, primary remote.Asker, op replset.Attach) (string, error) {
	name, found := op.Primary.Address, op.Replica
	if ips, _ := book.Known(name); len(ips) == 0 && (!isOnLoopback(book, name) || isOnLoopback(book, found.Address)) {
		return name, nil // it is the only one
	}
	list, err := findUpstreams(book, primary, name, found.Address, op.Route)
	switch {
	case err != nil:
		return "", err
	case len(list.addresses) == 1, !slices.Contains(list.addresses, found.Upstream):
		return list.addresses[0], nil
	case found.Linked && found.ReplID == op.Primary.ReplID, found.Syncing:
		return found.Upstream, nil
	case !found.Linked && found.Upstream != op.Route && hasLogin(primary, found.Address):
		return list.after(found.Upstream), nil
	case hasName(found.Upstream):
		return list.addresses[0], nil
	}
	return found.Upstream, nil
}

// ownAddress returns the server's end of the connection, as the server sees it. It is zero if the server does not tell.
func ownAddress(ask remote.Asker) (own netip.AddrPort, _ error) {
	reply, err := ask.Call([]string{"CLIENT", "ID"}).Result()
	if err != nil {
		return own, err
	}
	id, _ := resp.Integer(reply)
	line, err := ask.Text("CLIENT", "LIST", "ID", strconv.FormatInt(id, 10)) // unlike CLIENT INFO, it needs no further permission
	for c := range serverinfo.Clients(line) {
		own = parseAddress(c.LocalAddress)
	}
	return own, err
}

// directLink returns the address to which a replica's link leads, if the primary has a replica's link at this very address. Otherwise,
// it is zero.
func directLink(replica, primary remote.Asker) (netip.AddrPort, error) {
	link, err := replica.Text("CLIENT", "LIST", "TYPE", "master")
	if err != nil {
		return netip.AddrPort{}, err
	}
	var peer netip.AddrPort
	for c := range serverinfo.Clients(link) {
		peer = parseAddress(c.Address)
	}
	links, err := primary.Text("CLIENT", "LIST", "TYPE", "replica")
	for c := range serverinfo.Clients(links) {
		// Redis does not show the interface of a link-local address.
		if parseAddress(c.LocalAddress) == peer && !peer.Addr().IsLinkLocalUnicast() {
			return peer, nil
		}
	}
	return netip.AddrPort{}, err
}

// parseAddress returns an address in CLIENT LIST, or zero.
func parseAddress(text string) netip.AddrPort {
	at, _ := netip.ParseAddrPort(text)
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
}

// isOnLoopback reports whether the server at an address is on this machine's loopback interface.
func isOnLoopback(book *hostname.Book, address string) bool {
	ips, _ := addressesOf(book, address)
	return slices.ContainsFunc(ips, netip.Addr.IsLoopback)
}

// hasLogin reports whether a primary has the account of the replica at an address, which shows an earlier attempt to attach it.
func hasLogin(primary remote.Asker, address string) bool {
	return primary.Do("ACL", "DRYRUN", userOf(address), "PING") == nil
}
