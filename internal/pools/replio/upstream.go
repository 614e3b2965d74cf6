package replio

import (
	"net"
	"net/netip"
	"slices"
	"strconv"

	"ringmain/internal/hostname"
	"ringmain/internal/pools/remote"
	"ringmain/internal/pools/replset"
	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

// A replica resolves the host of REPLICAOF for each attempt to connect, and answers nobody meanwhile. So a resolver that hangs would
// stop it just when its primary has died. An IP address avoids that, and cannot lead to a copy from the wrong server: only the
// primary's present process has the replica's password.

// chooseUpstream returns the address for REPLICAOF. For a primary with a host name, it is an IP address if the resolver fails, or if
// nothing translates addresses in front of the primary. Otherwise, the name may mean something else to the replica, or a TLS router
// may need it. It is also the name after the replica has failed to reach this process at the IP address.
func chooseUpstream(book *hostname.Book, primary remote.Asker, op replset.Attach) (string, error) {
	name := op.Primary.Address
	ips, failure := book.Known(name)
	if len(ips) == 0 {
		return name, nil
	}
	own, err := ownAddress(primary)
	if err != nil && !remote.IsReplyError(err) {
		return "", err
	}
	_, port, _ := net.SplitHostPort(name)
	ip := own.Addr()
	isDirect := slices.Contains(ips, ip) && port == strconv.Itoa(int(own.Port()))
	if !isDirect {
		ip = ips[0]
	}
	numeric := net.JoinHostPort(ip.String(), port)
	switch found := op.Replica; {
	case ip.Zone() != "", ip.IsLoopback() && !isOnLoopback(book, found.Address):
		return name, nil
	case failure != nil:
		return numeric, nil
	case !isDirect, found.Upstream == numeric && !found.Linked && !found.Syncing && hasLogin(primary, found.Address):
		return name, nil
	}
	return numeric, nil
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
	if at, err := netip.ParseAddrPort(address); err == nil {
		return at.Addr().IsLoopback()
	}
	ips, _ := book.Known(address)
	return slices.ContainsFunc(ips, netip.Addr.IsLoopback)
}

// hasLogin reports whether a primary has the account of the replica at an address, which shows an earlier attempt to attach it.
func hasLogin(primary remote.Asker, address string) bool {
	return primary.Do("ACL", "DRYRUN", userOf(address), "PING") == nil
}
