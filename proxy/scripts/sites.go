package scripts

import (
	"math"

	"ringmain/internal/servererr"
	"ringmain/proxy/locate"
)

// Site is a node on which a script or function has used undeclared keys with another hash tag, or has run unchecked. The script finds
// such keys only there, even if they belong to other nodes.
type Site struct{ Pool, Node string }

// Sites collects sites until Take is called.
type Sites struct{ takeSet[Site] }

// lacks reports whether add would change anything. It ignores the zero Site.
func (s *Sites) lacks(site Site) bool { return site != Site{} && !s.load()[site] }

// add never drops a site, because rehome relies on them. The nodes limit their number.
func (s *Sites) add(site Site) {
	if s.lacks(site) {
		s.addUpTo(math.MaxInt, site)
	}
}

// siteOf returns where a call with these keys runs, or the zero Site if it has none. With several servers, such a script gets no keys.
func (c Checker) siteOf(keys *locate.Keys) Site {
	if !keys.Found {
		return Site{}
	}
	server := &c.Snapshot.Servers[keys.Place.Server]
	return Site{server.Pool, server.Name}
}

// watchUnguarded notes the site of a call without a guard. If the script is nil, it waits for the reply, because libraries try a digest
// before they send the text.
func (c Checker) watchUnguarded(plan *Plan, script *Script, keys *locate.Keys) {
	sites, site := &c.Counter.List.Sites, c.siteOf(keys)
	switch {
	case script != nil:
		sites.add(site)
	case sites.lacks(site):
		plan.Edit = func(reply []byte) []byte {
			if servererr.OfReply(reply) != servererr.NoScript {
				sites.add(site)
			}
			return reply
		}
	}
}
