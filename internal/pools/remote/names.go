package remote

import "strconv"

// If several proxies share a pool, each connection for clients' commands has the name NamePrefix + DataName(…). moved is the
// value that Plan.Moved had when the connection was opened. So the name shows whether keys have moved to other servers since
// then.
func DataName(incarnation string, moved uint64) string {
	return incarnation + "@" + strconv.FormatUint(moved, 10)
}

// The connections on which the proxies of a fleet only read are named NamePrefix + NoticesName if they read notices, and
// otherwise NamePrefix + FollowerName. Releases without records use FollowerName for both, by which they are recognised.
const (
	FollowerName = "follower"
	NoticesName  = "notices"
)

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
