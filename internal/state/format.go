package state

// Format is the latest version of all that this release stores about a pool: markers, plans and registers. 1 is the format of 0.3.0, and
// of all that states no version. A pool only gets a higher one when it uses a feature that the former format cannot describe.
const Format = RosterFormat

const (
	// ReplicasFormat is the first Format with replicas.
	ReplicasFormat = 2
	// CountingFormat is the first with write counters and Plan.Voters. A pool with replicas uses it once it is allowed to.
	CountingFormat = 3
	// SpreadFormat is that of a pool with a Spread, for as long as it has one. Its nodes count their writes if CountingFormat is allowed.
	SpreadFormat = 4
	// DatabasesFormat is that of a cache for as long as it reroutes further databases than 0.
	DatabasesFormat = 5
	// RosterFormat is that of a cache whose proxies give their permits back, see RosterPhase. It includes formats 4 and 5.
	RosterFormat = 6
)

// Choices are the formats that operators can choose: two for a durable pool, and two for a cache of a fleet. There, DatabasesFormat stands
// for the one that its settings need. The slice must not be changed.
var Choices = []int{ReplicasFormat, CountingFormat, DatabasesFormat, RosterFormat}

// CountingRelease is the first release that knows CountingFormat.
const CountingRelease = "0.5.0"

// FormatKey is the key beside the marker in which a node states CountingFormat, as a Statement. Servers in format 1 must not have it:
// 0.3.0 would count it as a client's key, in DBSIZE and when it decides whether a server is empty. Format 2 needs none, because each
// release that reads the key knows it. SpreadFormat is stated by the marker itself, see coverPlacement.
const FormatKey = "__ringmain:format"

// CountingKeys are the keys that a node only has in CountingFormat. The slice must not be changed.
var CountingKeys = []string{CounterKey, FormatKey}

// Statement says which format a pool has, or up to which one a member of a fleet can work. Later releases may add fields.
type Statement struct {
	Format int `json:"format"`
	// Release is the version of the member, or the first one that knows the format of the pool.
	Release string `json:"release"`
}
