package state

// RosterKey is the key beside the notice in which a server of a fleet's cache lists the holders of permits.
const RosterKey = "__ringmain:roster"

// RosterPhase says how far a cache of a fleet relies on rosters. A coordinator takes any stored phase but RostersUsed for RostersBegin.
type RosterPhase string

const (
	NoRosters RosterPhase = ""
	// RostersBegin lasts until no proxy has a permit without an entry.
	RostersBegin RosterPhase = "begin"
	RostersUsed  RosterPhase = "used"
)

// HasRosters reports whether servers may have rosters, so that a proxy must enter them for its permit.
func (p *Plan) HasRosters() bool { return p.Rosters != NoRosters }

// TrustsRosters reports whether the coordinator may create rosters, and rely on them.
func (p *Plan) TrustsRosters() bool { return p.Rosters == RostersUsed }
