package sentinel

import (
	"slices"

	"ringmain/proxy/tenure"
)

// hasTLS reports whether the client gets the addresses for TLS.
func (c *Client) hasTLS() bool { return c.settings().TLS && !c.state.Plain }

// reachable returns m as it applies to this client. While a fleet turns TLS on or off, a member with tls.optional has clients that
// another would refuse. That one is then only named if there is no choice.
func (c *Client) reachable(m *Master) *Master {
	refuses := func(p Proxy) bool { return p.OnlyTLS && c.state.Plain || p.OnlyPlain && !c.state.Plain }
	if !c.settings().OptionalTLS || !slices.ContainsFunc(m.Others, refuses) {
		return m
	}
	narrowed := *m
	narrowed.Others = slices.DeleteFunc(slices.Clone(m.Others), refuses)
	for _, p := range m.Others {
		if refuses(p) {
			narrowed.Others = append(narrowed.Others, p)
		}
	}
	if m.Roster != nil {
		members := slices.DeleteFunc(slices.Clone(m.Roster.Members), func(member tenure.Member) bool { return refuses(m.proxyOf(member)) })
		if len(members) > 0 {
			narrowed.Roster = &tenure.Roster{Host: m.Roster.Host, Local: m.Roster.Local, Members: members}
		}
	}
	return &narrowed
}
