package voting

// Reasons why a server must not take part in the quorum, although it has an identity.
const (
	emptyIt            = "empty it (FLUSHALL) to have it repaired, which deletes only its own copy of the locks and counters"
	rolledBack         = "has data from before its last repair, such as a backup: " + emptyIt
	startedWithoutFile = "was started without appendonly and may lack acknowledged writes: " + emptyIt
)

// maxRevoked is the maximum number of invalid identities that a proxy remembers for one server.
const maxRevoked = 64

// revokedIdentities has those identities of one server that are no longer valid. A server with old data cannot know
// that its identity is outdated. So each proxy remembers the outdated identities that it has seen.
type revokedIdentities struct {
	list []revokedIdentity
	// current is the Generation of the latest valid identity (see Identity), or "" if there was none.
	current string
	// If the server's current process was started without appendonly, unpersisted is the Generation of the server's
	// identity. Otherwise, unpersisted is "".
	//
	// Without appendonly, the process has loaded an old snapshot, and ignored the append-only file. If somebody
	// restarts the server with appendonly, it loads this file, and has all its data again. But if somebody turns on
	// appendonly while the process runs, the server overwrites the file with its incomplete data. Then its identity
	// is no longer valid.
	unpersisted string
}

type revokedIdentity struct{ generation, why string }

// processStarted records that the server has a new process with this identity. appendOnly says whether the process
// was started with appendonly.
func (r *revokedIdentities) processStarted(id Identity, appendOnly bool) {
	r.unpersisted = ""
	if !appendOnly {
		r.unpersisted = id.origin()
	}
}

// check returns why the identity id of the server is no longer valid, or "" if it is valid. It must only be called
// while the server's configuration is suitable for the quorum. This means that appendonly is on.
func (r *revokedIdentities) check(id Identity) string {
	if id.origin() == r.unpersisted {
		r.unpersisted = ""
		r.add(id.origin(), startedWithoutFile)
	}
	for _, known := range r.list {
		if known.generation == id.origin() {
			return known.why
		}
	}
	if r.current != "" && r.current != id.origin() { // the server has got a new identity, because it was repaired
		r.add(r.current, rolledBack)
	}
	r.current = id.origin()
	return ""
}

func (r *revokedIdentities) add(generation, why string) {
	for _, known := range r.list {
		if known.generation == generation {
			return
		}
	}
	if len(r.list) == maxRevoked {
		r.list = append(r.list[:0], r.list[1:]...)
	}
	r.list = append(r.list, revokedIdentity{generation, why})
}
