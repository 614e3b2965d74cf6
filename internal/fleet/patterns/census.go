package patterns

import (
	"cmp"
	"net"
	"slices"
	"strings"
	"time"

	"ringmain/internal/peers"
	"ringmain/internal/state"
	"ringmain/internal/topology/coordination"
)

// Objections returns the words that a proxy with this file appends to the name of the connections on which it asks for the plan.
func (f File) Objections(planned []state.Pattern) string {
	var words peers.Words
	for _, p := range planned {
		if p.Leaving && f.has(p) {
			words.Keeps = append(words.Keeps, p.ID)
		}
	}
	return words.String()
}

// census is what the replies to CLIENT LIST say about the proxies of a pool.
type census struct {
	// ignorers has the hosts of the suspects that two censuses have found.
	ignorers []string
	// suspects has the hosts of the proxies that follow no plan. A proxy that starts can look the same for a moment.
	// Its keys recognise them in the next census.
	suspects map[string]string
	// objectors has the hosts of those that object to the removal of a pattern, by its ID.
	objectors map[string][]string
	// proxies counts those that heed the patterns, and size is that of the longest reply, in bytes.
	proxies, size int
	// isComplete is set if all servers in use have answered.
	isComplete bool
}

func takeCensus(clientLists []string) census {
	c := census{suspects: map[string]string{}, objectors: map[string][]string{}}
	for _, list := range clientLists {
		for _, o := range coordination.OutsidersIn(list) {
			c.suspects[o.Name] = hostOf(o.Address)
		}
		proxies := 0
		for _, conn := range peers.ConnsIn(list) {
			if conn.Kind != peers.Plans {
				continue
			}
			proxies++
			for _, id := range conn.Words.Keeps {
				c.objectors[id] = append(c.objectors[id], hostOf(conn.Address))
			}
		}
		c.proxies, c.size = max(c.proxies, proxies), max(c.size, len(list))
	}
	return c
}

// confirm makes ignorers of the suspects that an earlier census had, too.
func (c *census) confirm(earlier census) {
	for key, host := range c.suspects {
		if _, ok := earlier.suspects[key]; ok {
			c.ignorers = append(c.ignorers, host)
		}
	}
}

// isClean reports whether all connected proxies heed the patterns.
func (c *census) isClean() bool { return c.isComplete && len(c.ignorers)+len(c.suspects) == 0 }

// IgnorersIn returns some hosts in a reply to CLIENT LIST whose proxies may ignore the patterns, or are just starting.
func IgnorersIn(clientList string) []string {
	c := takeCensus([]string{clientList})
	c.confirm(c)
	return someHosts(c.ignorers)
}

// pause returns the time until the next census.
func (c *census) pause() time.Duration {
	return peers.Pause(peers.Members, c.size)
}

func hostOf(address string) string {
	const maxHost = 128
	host, _, _ := net.SplitHostPort(address) // a socket has none
	host = cmp.Or(host, address)
	return strings.ToValidUTF8(host[:min(len(host), maxHost)], "?")
}

// someHosts returns a few hosts for the plan, which must neither grow nor change with each proxy.
func someHosts(hosts []string) []string {
	const maxHosts = 3
	hosts = slices.Compact(slices.Sorted(slices.Values(hosts)))
	return hosts[:min(len(hosts), maxHosts)]
}
