// Package discovery finds the addresses of servers. It can ask Redis Sentinel for the addresses of
// primaries, DNS for the addresses of host names, or a Redis Cluster for its nodes.
package discovery

// Answer is the address of a primary, as a sentinel reports it.
type Answer struct {
	// Address is host:port. It is empty if the sentinel does not know the primary, or does not
	// respond.
	Address string
	// Epoch is the version of the configuration that the sentinels share. For each failover, a
	// majority of the sentinels agrees on a higher epoch.
	Epoch uint64
}

// next returns the current address of a primary. known is the previous address, and answers has
// the latest answer of each sentinel.
//
// The address with the newest epoch wins, even if most sentinels report another address. Right
// after a failover, perhaps only one sentinel knows the new primary. And if a network failure
// separates the old primary and one sentinel from all other sentinels, that sentinel still reports
// the old primary, with an older epoch. An older epoch replaces a newer one only if all sentinels
// respond and agree. In this case, somebody has set up the sentinels again.
func next(known Answer, answers []Answer) Answer {
	var best Answer
	for _, a := range answers {
		if a.Address == "" || a.Epoch < best.Epoch {
			continue
		}
		newer := best.Address == "" || a.Epoch > best.Epoch
		// Two different addresses with the same epoch do not come from a failover. In this case,
		// the known address stays as long as a sentinel still reports it.
		preferred := best != known && (a == known || votesFor(a, answers) > votesFor(best, answers))
		if newer || preferred {
			best = a
		}
	}
	if best.Address == "" || best.Epoch < known.Epoch && votesFor(best, answers) < len(answers) {
		return known
	}
	return best
}

// votesFor returns the number of answers that are equal to a.
func votesFor(a Answer, answers []Answer) (n int) {
	for _, other := range answers {
		if other == a {
			n++
		}
	}
	return n
}
