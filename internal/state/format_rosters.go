package state

// RosterKey is the key beside the notice in which a server lists the holders of permits. Only a cache in RosterFormat has it.
const RosterKey = "__ringmain:roster"

// RosterRelease is the first release that knows RosterFormat.
const RosterRelease = "0.8.0"

// RosterPhase says how far a cache of a fleet relies on rosters. In all phases but NoRosters, it has RosterFormat. The phases follow each
// other in a circle, and any coordinator completes RostersBegin and RostersEnd.
type RosterPhase string

const (
	NoRosters RosterPhase = ""
	// RostersBegin lasts until no proxy has a permit from a plan of an earlier format.
	RostersBegin RosterPhase = "begin"
	RostersUsed  RosterPhase = "used"
	// RostersEnd lasts until no server has a roster.
	RostersEnd RosterPhase = "end"
)

// HasRosters reports whether servers may have rosters, so that a proxy must enter them for its permit.
func (p *Plan) HasRosters() bool { return p.Rosters != NoRosters }

// TrustsRosters reports whether the coordinator may create rosters, and rely on them.
func (p *Plan) TrustsRosters() bool { return p.Rosters == RostersUsed }

// Inherited returns the phase with which a fleet succeeds one that has lost its store. It cannot know who holds permits.
func (r RosterPhase) Inherited() RosterPhase {
	if r == RostersUsed {
		return RostersBegin
	}
	return r
}
