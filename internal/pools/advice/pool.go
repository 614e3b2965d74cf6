package advice

import (
	"fmt"
	"slices"

	"ringmain/internal/pools/state"
)

// Counted returns a number with a noun, such as "1 key" or "2 keys".
func Counted[N int | int64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprint(n, " ", noun, "s")
}

// MixedPools is the clause for a pool whose nodes a and b are from the pools aHas and bHas.
func MixedPools(a state.Listed, aHas state.Identity, b state.Listed, bHas state.Identity) string {
	return fmt.Sprintf("its nodes are from different pools: node %q at %s is from one with the servers %v, and node %q at %s "+
		"from one with %v. Correct the addresses, then restart Ringmain", a.Name, a.Address, aHas, b.Name, b.Address, bHas)
}

// StrangeRecord is the clause for a pool whose node s has a record with none of the nodes in the file.
func StrangeRecord(s state.Listed, record []state.Listed) string {
	name := ""
	if k := slices.IndexFunc(record, func(other state.Listed) bool { return other.Has(s.Address) }); k >= 0 {
		name = record[k].Name
	}
	return fmt.Sprintf("node %q at %s is called %q in a pool with the servers %v, which may be somebody else's. Correct the "+
		"address, or if that pool is yours, give this node its name there. Then restart Ringmain", s.Name, s.Address, name, state.IdentityOf("", record))
}
