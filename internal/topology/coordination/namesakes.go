package coordination

import (
	"slices"
	"time"
)

// namesakeTime is longer than two processes of one Raft member are live together, since only one can have its data folder.
const namesakeTime = 15 * time.Second

// Naming selects the name of a member in Files. Cloned machines have the same host name, so their members would pass for one member
// that restarts. All but the latest of them change to a distinct name. One goroutine at a time may use it.
type Naming struct {
	// Usual is the name while no other member has it. Distinct is one that no other member can have, or "" if there is none.
	Usual, Distinct string

	namesake string // the incarnation of a later live process with the usual name, or ""
	since    time.Duration
}

// NameIn returns the name with which a process enters f.
func (n *Naming) NameIn(f *Files) string {
	if n.Distinct != "" && f.latest(n.Distinct) >= 0 {
		return n.Distinct
	}
	return n.Usual
}

// Review renames the entry of a process that has had a namesake for some time. live is as for Files.Judge.
func (n *Naming) Review(f *Files, incarnation string, live []string, now time.Duration) {
	own, latest := f.index(incarnation), f.latest(n.Usual)
	switch {
	case n.Distinct == "", own < 0, latest <= own, !slices.Contains(live, incarnation), !slices.Contains(live, f.Members[latest].Incarnation):
		n.namesake = ""
	case n.namesake != f.Members[latest].Incarnation:
		n.namesake, n.since = f.Members[latest].Incarnation, now
	case now-n.since >= namesakeTime:
		f.Members[own].Name = n.Distinct
	}
}
