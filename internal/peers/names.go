package peers

import (
	"strconv"
	"strings"
)

// The parts of names. Other packages call the functions below and Parse instead.
const (
	// NamePrefix begins the names of all connections of a proxy.
	NamePrefix = "ringmain-"
	// ClaimPrefix begins the names of the kinds Joined and Plans.
	ClaimPrefix = ReaderName + ":"
	// ControlPrefix begins the incarnation of a coordinator.
	ControlPrefix = "control-"
	// CopierSuffix ends the names of the connections that copy keys.
	CopierSuffix = "-copier"

	noticesOwner   = "notices"
	sentinelPrefix = "sentinel-"
)

// FollowerName replaces the incarnation in the names of connections that must not be taken for another proxy's.
const FollowerName = "follower"

// The fixed names, see Kind.
const (
	ReaderName  = NamePrefix + FollowerName
	NoticesName = NamePrefix + noticesOwner
	JoinedName  = ClaimPrefix + "joined"
	// BackupName lacks NamePrefix, so that no proxy takes ringmain backup for another proxy.
	BackupName = "backup-of-ringmain"
)

// PlansName begins each name of the kind Plans. It is a frozen spelling: during an upgrade, running proxies would take one with another
// name for a proxy that ignores the patterns.
const PlansName = ClaimPrefix + "format-3+5+6"

// Name returns the name for an incarnation, which may be FollowerName or from ControlName. Append a Label or a Badge with its String method.
func Name(incarnation string) string { return NamePrefix + incarnation }

// IncarnationIn returns all that follows NamePrefix, including a label and a version.
func IncarnationIn(name string) string { return strings.TrimPrefix(name, NamePrefix) }

// WithVersion returns the name for a pool that a reload has made anew, so that it can close the connections of its earlier versions.
func WithVersion(name string, version int) string { return name + "." + strconv.Itoa(version) }

// DataName returns the name of the kind Planned. moved is Plan.Moved.
func DataName(incarnation string, moved uint64) string {
	return Name(incarnation) + "@" + strconv.FormatUint(moved, 10)
}

// CopierName returns the name of the connections on which an incarnation copies keys.
func CopierName(incarnation string) string { return Name(incarnation) + CopierSuffix }

// ControlName returns the incarnation of the coordinator of a term.
func ControlName(term uint64) string { return ControlPrefix + strconv.FormatUint(term, 10) }

// IsCoordinator reports whether an incarnation is from ControlName.
func IsCoordinator(incarnation string) bool { return strings.HasPrefix(incarnation, ControlPrefix) }
