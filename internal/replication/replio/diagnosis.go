package replio

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"ringmain/internal/remote"
	"ringmain/internal/replication/replset"
	"ringmain/internal/state"
	"ringmain/resp"
)

// This file finds out why a replica cannot connect to its primary. Only its log has the error, so the evidence is indirect. A question
// that fails merely makes the answer vaguer.

// diagnose returns ConnectFailure.Why for a Relink.
func (s *Servers) diagnose(replica, primary remote.Asker, op replset.Relink, list upstreams) state.Condition {
	others := slices.DeleteFunc(slices.Clone(list.addresses), func(address string) bool { return address == op.Replica.Upstream })
	c := state.Condition{Code: state.CannotConnect, Address: op.Replica.Upstream, OtherServers: strings.Join(others, ", ")}
	usesTLS, _ := replica.Setting("tls-replication")
	// The replica dials the same port as this proxy. A TLS terminator may listen there, of which the primary's settings say nothing.
	mayHaveTLS, hasTLS := s.TLSAt(op.Primary.Address)
	if tlsPort, _ := primary.Setting("tls-port"); list.own.IsValid() && tlsPort == strconv.Itoa(int(list.own.Port())) {
		mayHaveTLS, hasTLS = true, true
	}
	if usesTLS == "yes" && !mayHaveTLS || usesTLS == "no" && hasTLS {
		c.Name, c.Detail = "tls-replication", usesTLS
		return c
	}
	if c.Name, c.Detail = barringSetting(primary, list); c.Name != "" {
		return c
	}
	switch phase := linkPhase(replica); {
	case phase == "connecting", phase == "handshake":
		c.Cause = state.NoAnswer
	case phase != "connect":
	case !hasLogin(primary, op.Replica.Address):
		c.Cause = state.WrongPassword
	case usesTLS == "yes":
		c.Cause = state.TLSFails
	default:
		c.Cause = state.RefusesConnections
	}
	return c
}

// linkPhase returns the state of a replica's link in ROLE, or "". It is "connect" in the pause after an attempt that has failed.
func linkPhase(replica remote.Asker) string {
	const position = 3
	reply, _ := replica("ROLE")
	count, rest, _ := resp.Array(reply)
	if count <= position {
		return ""
	}
	for range position {
		_, rest, _ = resp.Element(rest)
	}
	phase, _ := resp.Bulk(rest)
	return string(phase)
}

// barringSetting returns the name and value of a setting with which a primary accepts this proxy on its own machine, but no replica
// from another one. Otherwise, both are "".
func barringSetting(primary remote.Asker, list upstreams) (name, value string) {
	if !list.isLocalOnly {
		return "", ""
	}
	bind, _ := primary.Setting("bind")
	isOpen := func(entry string) bool {
		ip, err := netip.ParseAddr(strings.TrimPrefix(entry, "-"))
		return err != nil && entry != "localhost" || err == nil && !ip.IsLoopback()
	}
	if bind != "" && !slices.ContainsFunc(strings.Fields(bind), isOpen) {
		return "bind", bind
	}
	protected, _ := primary.Setting("protected-mode")
	password, err := primary.Setting("requirepass")
	if user, _ := primary.Text("ACL", "WHOAMI"); protected == "yes" && err == nil && password == "" && user == "default" {
		return "protected-mode", protected
	}
	return "", ""
}

// hasName reports whether host:port has a host name rather than an IP address.
func hasName(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	_, err := netip.ParseAddr(host)
	return err != nil
}
