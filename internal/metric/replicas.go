package metric

import "slices"

// Replica has an event loop's counters for a replica that is in use. They begin anew when it rejoins.
type Replica struct {
	Address string
	// Delay has how long each batch of the primary's replies has waited for this replica's echo, and how long the replica has taken
	// for each read.
	Delay Histogram
}

// Replicas has one Replica for each address.
type Replicas []Replica

// Add adds delays to the replica at an address.
func (list *Replicas) Add(address string, delay *Histogram) {
	i := slices.IndexFunc(*list, func(r Replica) bool { return r.Address == address })
	if i < 0 {
		i = len(*list)
		*list = append(*list, Replica{Address: address})
	}
	(*list)[i].Delay.Add(delay)
}
