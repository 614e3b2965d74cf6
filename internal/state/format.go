package state

// Format is the version of all that Ringmain stores about a pool: markers, plans and registers. Each plan states it. A proxy neither
// follows nor takes over a plan with a higher one, and reads all lower ones.
const Format = 6

// FormatKey is the key beside the marker in which a node with a write counter has CountingStatement. A server whose marker is unreadable,
// and which states a higher Format there, is neither used nor emptied.
const FormatKey = "__ringmain:format"

// CountingStatement and CountingAllowed have frozen spellings: without them, a proxy would begin the write counters anew, or end them.
const (
	CountingStatement = `{"format":3,"release":"0.5.0"}`
	CountingAllowed   = 3 // in each plan and marker of a durable pool
)

// CountingKeys are the keys that a node only has with a write counter. The slice must not be changed.
var CountingKeys = []string{CounterKey, FormatKey}

// Statement says which format a node has, or up to which one a member of a fleet can work. Later releases may add fields.
type Statement struct {
	Format int `json:"format"`
	// Release is the version of the member, or the first one that knows the format of the node.
	Release string `json:"release"`
}
