package remote

import "strconv"

// If several proxies share a pool, each connection for clients' commands has the name NamePrefix + DataName(…). moved is the
// value that Plan.Moved had when the connection was opened. So the name shows whether keys have moved to other servers since
// then.
func DataName(incarnation string, moved uint64) string {
	return incarnation + "@" + strconv.FormatUint(moved, 10)
}

// The connections on which the proxies of a fleet only read are named NamePrefix + FollowerName. For notices, 0.2.0 also uses that,
// 0.3.0 and 0.4.0 use NamePrefix + NoticesName, and later releases PlansName. So the name shows what a follower can do.
const (
	FollowerName = "follower"
	NoticesName  = "notices"
)

// PlansName states the latest format that the proxy knows. To all releases, it is a claim without slots, and further slots can follow.
const PlansName = DatabasesPlansName + "+6"

// DatabasesPlansName is the PlansName of 0.7.0, which recognises later releases by this prefix.
const DatabasesPlansName = CountingPlansName + "+5"

// CountingPlansName is the PlansName of 0.5.0 and 0.6.0, which recognise later releases by this prefix.
const CountingPlansName = ClaimPrefix + "format-3"

// ControlName is the part after NamePrefix in the names of a coordinator's connections.
func ControlName(term uint64) string { return ControlPrefix + strconv.FormatUint(term, 10) }

const ControlPrefix = "control-"

// JoinedName is the name of the health checks of a sidecar that has found a plan. To all releases, it is a claim without slots.
const JoinedName = ClaimPrefix + "joined"

// CopierSuffix ends the names of the copier's connections.
const CopierSuffix = "-copier"

// NamePrefix begins the names of all connections from Ringmain to servers.
const NamePrefix = "ringmain-"

// ClaimPrefix begins the name of a connection with claims. The server slots follow, separated by commas.
const ClaimPrefix = NamePrefix + FollowerName + ":"
