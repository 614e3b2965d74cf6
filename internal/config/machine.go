package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Ringmain tells machines apart by the hosts in their servers' addresses. It resolves no names for this, so the answer is the same on
// every proxy, and while DNS fails.

// thisMachine stands for localhost, ::1 and Unix sockets, too.
const thisMachine = "127.0.0.1"

// MachineOf returns the host of a server's address in a normal form, or "" if the address is invalid.
func MachineOf(address string) string {
	a, err := splitAddress(address)
	switch {
	case err != nil:
		return ""
	case a.path != "":
		return thisMachine
	}
	return Machine(a.host)
}

// Machine returns a host name or an IP address in the form of MachineOf, or "" if host is neither.
func Machine(host string) string {
	if inner, isOpen := strings.CutPrefix(host, "["); isOpen && strings.HasSuffix(inner, "]") {
		host = strings.TrimSuffix(inner, "]")
	}
	ip, err := netip.ParseAddr(host)
	name := strings.ToLower(host)
	switch {
	case ip == netip.IPv6Loopback(), name == "localhost", name == "localhost.":
		return thisMachine
	case err == nil:
		return ip.Unmap().String()
	case isHostName(name):
		return strings.TrimSuffix(name, ".")
	}
	return ""
}

// SoleMachine returns the machine that has all these servers of a node. It returns "" if they are on several, if there is only one
// server, or if they are on loopback, where they can only be meant for a trial.
func SoleMachine(servers []string) string {
	if len(servers) < 2 {
		return ""
	}
	machine := MachineOf(servers[0])
	if ip, _ := netip.ParseAddr(machine); ip.IsLoopback() || slices.ContainsFunc(servers, func(s string) bool { return MachineOf(s) != machine }) {
		return ""
	}
	return machine
}

// machineWarnings warns about the nodes that one machine would take with it.
func (v *validator) machineWarnings(path string, p *Pool) {
	if !p.Replicates() {
		return
	}
	for i, n := range p.Nodes {
		if machine := SoleMachine(n.Servers()); machine != "" {
			v.problem(fmt.Sprintf("%s.nodes[%d]", path, i), "has all its copies on %s, so no replica can take over if that machine fails: "+
				"add a replica on another one", clip(machine))
		}
	}
}
