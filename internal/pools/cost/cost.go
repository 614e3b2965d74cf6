// Package cost says what a change of a pool costs its data and its clients. Of is a pure function of a Change. Ask, Memory and the
// notes supply its facts.
package cost

import (
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/pools/sample"
	"ringmain/internal/wording"
	"ringmain/proxy/scripts"
)

// Change is all that is known about a change of one pool.
type Change struct {
	Pool string
	// Confirm is the command that accepts missing or parted keys. It is "" unless the pool is durable.
	Confirm string
	// ConfirmMissing is the command that accepts missing keys in a pass-through pool, or "" if none is needed.
	ConfirmMissing string
	// Abandon returns the command that gives up the keys of a leaving server that is down. It may be nil.
	Abandon func(Server) string

	// Before and After are equal if no key gets another server of this pool. Via has the owners in the layouts in between.
	Before, After Side
	Via           []Owner
	// Copies is set if the keys move with their servers.
	Copies bool
	// Claims is set if the change relies on no one else using the servers, even if no key moves.
	Claims bool
	// Together has the recent uses of keys with different hash tags.
	Together []Use
	// Families is only needed if a side has a Spread.
	Families []FamilyUse
	// Needs has the recent requests that have needed all their keys on one node.
	Needs []scripts.Need
	// SearchesPrefixes is set if these may search for a prefix that is not spread, see config.UndeclaredKeys.
	SearchesPrefixes bool
	// Sample has the keys from which shares are estimated.
	Sample sample.Sample
	// Departures has the keys that other pools take over, and Deletions those that the operator deletes.
	Departures []Departure
	Deletions  []Deletion
	// Hidden counts the keys that become locks or counters on a quorum. Its To is "".
	Hidden Departure
}

// Owner returns the index of a key's server.
type Owner func(key []byte) int

// Side is the pool before or after a change.
type Side struct {
	// Servers has the zero Server in empty slots.
	Servers  []Server
	Owner    Owner // nil if no key is placed
	Database int
	HashTag  string
	// Spread is the setting of this name, or nil. A Redis Cluster cannot have it.
	Spread []string
	// Anchor is the name of the node for the keys that are not spread, or "".
	Anchor    string
	IsCluster bool
}

// Departure counts the keys that a route gives to another pool, which does not have them. If Partial is set, not all were seen.
type Departure struct {
	To      string
	Keys    int64
	Partial bool
}

// Deletion counts the keys that are deleted on a server. Keys can be Unknown.
type Deletion struct {
	Node string
	Keys int64
}

// Of returns the costs of a change, beginning with the gravest.
func Of(c Change) []api.Cost {
	w := &weighing{Change: c, heirs: heirs(c.Before.Servers, c.After.Servers)}
	w.Sample.Prefixes = slices.Concat(c.Before.Spread, c.After.Spread)
	w.sample()
	w.deleted()
	w.lost()
	w.missing()
	w.hidden()
	w.parted()
	w.ended()
	w.outsiders()
	w.weakerServers()
	w.uncomparedSettings()
	w.scripts()
	return w.costs
}

// weighing is a call of Of.
type weighing struct {
	Change
	heirs []int // see the function heirs
	// gives has the share of its keys that each server before the change gives away, and moved the share of all keys.
	gives []float64
	moved float64
	costs []api.Cost
}

// add adds a cost whose text continues "Pool NAME: ".
func (w *weighing) add(c api.Cost) {
	c.Pool, c.TextWithoutPool = w.Pool, c.Text
	c.Text = "Pool " + w.Pool + ": " + c.Text
	w.costs = append(w.costs, c)
}

// givers returns the servers that lose keys.
func (w *weighing) givers() (list []Server) {
	for i, s := range w.Before.Servers {
		if w.gives[i] > 0 {
			list = append(list, s)
		}
	}
	return list
}

// newcomers returns the servers that the pool gets.
func (w *weighing) newcomers() []Server {
	return slices.DeleteFunc(slices.Clone(w.After.Servers), func(s Server) bool {
		return s.Name == "" || slices.ContainsFunc(w.Before.Servers, s.is)
	})
}

func countKeys(n int64) string { return wording.Count(int(n), "key") }

// some joins the first elements of a list.
func some(list []string) string {
	const shown = 5
	if len(list) <= shown {
		return strings.Join(list, ", ")
	}
	return strings.Join(list[:shown], ", ") + " and " + wording.Count(len(list)-shown, "other")
}
