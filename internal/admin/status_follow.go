package admin

import "ringmain/internal/pools/topology"

// checkFollowing finds proxies that use the servers of a fleet without following its plan.
func (d *poolFindings) checkFollowing() {
	if len(d.Outsiders) > 0 {
		var list []topology.Outsider
		for _, o := range d.Outsiders {
			list = append(list, topology.Outsider(o))
		}
		d.add(levelWarning, "outsiders", "In pool "+d.Name+", "+topology.DescribeOutsiders(list)+".",
			"Clients can miss keys or read old values, and no key moves. "+sentence(topology.OutsiderAdvice))
	}
	if d.Unfollowed != "" {
		d.add(levelCritical, "unfollowed", "This proxy follows no plan, although its servers belong to a managed pool.", sentence(d.Unfollowed))
	}
	if len(d.UnusedURLs) > 0 {
		d.add(levelNotice, "unused_urls", "The plan of pool "+d.Name+" does not list "+enumerate(d.UnusedURLs)+" of this proxy's URLs.",
			"Give it the addresses that `ringmain servers` shows: its next start needs a server that leads to the pool.")
	}
}
