package topology

import (
	"crypto/sha1"
	"fmt"

	"ringmain/internal/remote"
	"ringmain/internal/serverinfo"
)

// A server of a cache that has no marker has either never had one, or has evicted it. Only in the first case is its data certainly
// current. This file tells the two apart by what no policy evicts: the server's scripts and statistics.

// markerFate is why a server has no marker.
type markerFate uint8

const (
	notEvicted   markerFate = iota // it has one, or no eviction can be the reason
	maybeEvicted                   // nothing shows whether a cache has used the server
	evicted                        // a cache has used it
)

// fateOfMarker judges a server without a marker by its reply to INFO ALL. hasScript is set if it knows FlushRefuge, with which each cache
// takes a server over. SCRIPT FLUSH and a restart remove the script, and CONFIG RESETSTAT the count of its FLUSHDB.
func fateOfMarker(info serverinfo.Info, hasScript bool) markerFate {
	hasEvicted := info.Number("evicted_keys") > 0
	switch {
	case hasScript && (hasEvicted || info.EvictsAnyKey()): // the policy may have changed since
		return evicted
	case !info.EvictsAnyKey():
		return notEvicted
	case !info.CountsAllHistory() || hasEvicted && info.Calls("flushdb") > 0:
		return maybeEvicted
	}
	return notEvicted
}

// flushDigest is the SHA-1 of FlushRefuge.
var flushDigest = fmt.Sprintf("%x", sha1.Sum([]byte(FlushRefuge)))

// findFate sets g.fate for a server of a cache about which neither a marker nor an earlier Controller of this process tells anything.
func (c *Controller) findFate(i int, g *findings) error {
	s := &c.servers[i]
	if c.isDurable() || c.set.Previous != nil || g.record != nil || s.runID != "" || s.vouched == g.runID {
		return nil
	}
	text, err := c.callString(i, homeDatabase, "INFO", "all")
	if remote.IsReplyError(err) { // such a server tells no policy either
		return nil
	}
	info := serverinfo.Info(text)
	if err != nil || fateOfMarker(info, true) == notEvicted {
		return err
	}
	reply, err := c.call(i, homeDatabase, "SCRIPT", "EXISTS", flushDigest)
	if err != nil && !remote.IsRefusal(err) {
		return err
	}
	g.fate = fateOfMarker(info, string(reply) == "*1\r\n:1\r\n")
	if g.fate == maybeEvicted && c.count() == 1 { // no other server can have had its keys
		g.fate = notEvicted
	}
	return nil
}

// recognise makes a server known if it has evicted a cache's marker, and has the keys of its node. It is then emptied like any other
// whose marker is missing, and no client waits for an operator.
func (c *Controller) recognise(i int, g *findings) {
	if g.fate != evicted || c.known[c.member(i)] || c.set.Forced || c.servers[i].Weight == 0 || !c.holdsOwnKeys(i) {
		return
	}
	if c.startup.processes == nil { // the start has resumed a plan
		c.startup.processes = map[string]bool{}
	}
	c.known[c.member(i)], c.startup.processes[processHash(g.runID)] = true, true
}
