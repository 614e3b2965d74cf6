// Package traits describes what a server can execute, hold and save, and compares servers that are to have the same keys: the old and
// the new one in a move, or those of a node. Read asks a server. All other functions are pure.
package traits

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/mod/semver"
)

// Traits is what a server has said about itself. Zero values are unknown, and compare as equal to anything. Copies share its slices, so
// these must not change.
type Traits struct {
	RunID string
	// Release is as in serverinfo.Info, and Compatible the version of Redis that the server claims.
	Release, Compatible string
	// Format is the version of its DUMPs and snapshots, and Commands has the sorted names under which it executes writes. Only
	// ReadAll sets them.
	Format   int
	Commands []string
	// Modules has the sorted names. It is known if Release is.
	Modules []string
	// ModuleVersions has the names with the versions, as a text that is only compared.
	ModuleVersions string
	// Databases is its number of databases, and LastDatabase the highest one that has keys.
	Databases, LastDatabase int

	Memory Memory
	// Used is the number of bytes that count towards the limit.
	Used int64
	// LimitsReplica is set if the limit also applies while the server is a replica: replica-ignore-maxmemory no.
	LimitsReplica bool

	// HasAllClients is set if it takes no further connection: maxclients.
	HasAllClients bool
	// BusyAfter is its busy-reply-threshold. It is 0 if it never answers BUSY.
	BusyAfter time.Duration

	Saving Saving
	// SaveFails is set if its latest attempt to save has failed, and StopsWrites if it answers writes with MISCONF for this reason.
	SaveFails, StopsWrites bool
	// Swaps is set if it keeps its data until it has loaded a full copy: repl-diskless-load swapdb.
	Swaps bool
	// TriesAnyFormat is set with rdb-version-check relaxed. Whether it loads a later format then depends on the data.
	TriesAnyFormat bool

	// Events is its notify-keyspace-events, and Priority its replica-priority.
	Events   *string
	Priority *int

	// Hidden has the settings that Compare needs, and that the server does not tell.
	Hidden []string
}

// Memory has the settings maxmemory, in bytes or 0 for no limit, and maxmemory-policy. Both are known if Policy is.
type Memory struct {
	Limit  int64  `json:"limit,omitempty"`
	Policy string `json:"policy,omitempty"`
}

// NoEviction is the policy of a server that refuses writes when it is full.
const NoEviction = "noeviction"

// eviction says which keys a full server deletes. Larger values delete more.
type eviction int

const (
	evictsUnknown eviction = iota
	evictsNothing
	evictsVolatile
	evictsAll
)

func (m Memory) eviction() eviction {
	switch {
	case m.Policy == "":
		return evictsUnknown
	case m.Limit == 0 || m.Policy == NoEviction:
		return evictsNothing
	case strings.HasPrefix(m.Policy, "volatile-"):
		return evictsVolatile
	case strings.HasPrefix(m.Policy, "allkeys-"):
		return evictsAll
	}
	return evictsUnknown
}

func (m Memory) isSmallerThan(other Memory) bool {
	return m.Limit > 0 && other.Policy != "" && (other.Limit == 0 || m.Limit < other.Limit)
}

// Saving says what a server keeps on its disk. Larger values lose less in a restart.
type Saving uint8

// The ways to save.
const (
	SavesNothing Saving = 1 + iota
	SavesSnapshots
	SavesNoLog // the server does not tell whether it saves snapshots
	SavesLogUnsynced
	SavesLog
	SavesLogAlways
)

// String returns a clause about a server.
func (s Saving) String() string {
	return [...]string{
		SavesNothing:     "saves nothing",
		SavesSnapshots:   "saves only snapshots",
		SavesNoLog:       "has no append-only file",
		SavesLogUnsynced: "has an append-only file with appendfsync no",
		SavesLog:         "has an append-only file",
		SavesLogAlways:   "has an append-only file with appendfsync always",
	}[s]
}

// isOlderThan reports whether the other server's release may have commands or options that this one lacks. Patch releases add none.
func (t Traits) isOlderThan(other Traits) bool {
	product, version, _ := strings.Cut(t.Release, " ")
	otherProduct, otherVersion, _ := strings.Cut(other.Release, " ")
	switch {
	case product == "" || otherProduct == "":
		return false
	case product == otherProduct:
		return compareVersions(version, otherVersion) < 0
	case other.isValkeyFrom("8.0"): // it has more than the version of Redis that it claims
		return true
	}
	return compareVersions(t.Compatible, other.Compatible) < 0
}

// ReceivesCopyInBackground reports whether the server keeps answering while its disk holds up a full copy that it receives.
func (t Traits) ReceivesCopyInBackground() bool { return t.isValkeyFrom("9.0") }

func (t Traits) isValkeyFrom(first string) bool {
	version, isValkey := strings.CutPrefix(t.Release, "valkey ")
	return isValkey && compareVersions(version, first) >= 0
}

// IsRedisBefore reports whether a Release is a Redis below a version, such as 6.2 or 6.0.7. Other products claim versions that say
// little about their commands.
func IsRedisBefore(release, version string) bool {
	own, isRedis := strings.CutPrefix(release, "redis ")
	return isRedis && semver.IsValid("v"+own) && semver.Compare("v"+own, "v"+version) < 0
}

// compareVersions compares the first two numbers of two versions.
func compareVersions(a, b string) int {
	parse := func(version string) (major, minor int) {
		first, rest, _ := strings.Cut(version, ".")
		second, _, _ := strings.Cut(rest, ".")
		major, _ = strconv.Atoi(first) // anything else counts as 0
		minor, _ = strconv.Atoi(second)
		return major, minor
	}
	majorA, minorA := parse(a)
	majorB, minorB := parse(b)
	return cmp.Or(cmp.Compare(majorA, majorB), cmp.Compare(minorA, minorB))
}

// LacksCommand reports whether the server is known not to execute a writing command. name is in lower case, without a subcommand.
func (t Traits) LacksCommand(name string) bool {
	_, has := slices.BinarySearch(t.Commands, name)
	return len(t.Commands) > 0 && !has
}

// LacksDatabase reports whether the server is known not to have a database.
func (t Traits) LacksDatabase(number int) bool { return t.Databases > 0 && number >= t.Databases }

// MissingCommands returns the other server's writing commands that this one lacks.
func (t Traits) MissingCommands(other Traits) []string {
	return slices.DeleteFunc(slices.Clone(other.Commands), func(name string) bool { return !t.LacksCommand(name) })
}

// MissingModules returns the other server's modules that this one lacks.
func (t Traits) MissingModules(other Traits) []string {
	if t.Release == "" {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(other.Modules), func(name string) bool { return slices.Contains(t.Modules, name) })
}
