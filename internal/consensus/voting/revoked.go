package voting

import "slices"

// Reasons why a server must not take part in the quorum, although it has an identity.
const (
	emptyIt            = "empty it (FLUSHALL, or start it without its appendonlydir) to have it repaired, which deletes only its own copy of the locks and counters"
	startedWithoutFile = "was started without appendonly and may lack acknowledged writes: " + emptyIt
)

// maxRevoked is the maximum number of invalid identities that a proxy remembers for one server.
const maxRevoked = 64

// revokedIdentities has those identities of one server that are no longer valid, because it has overwritten its append-only
// file. The server cannot know that, so each proxy remembers what it has seen.
type revokedIdentities struct {
	list []string // results of Identity.origin
	// If the server's current process was started without appendonly, unpersisted is the Generation of the server's
	// identity. Otherwise, unpersisted is "".
	//
	// Without appendonly, the process has loaded an old snapshot, and ignored the append-only file. If somebody
	// restarts the server with appendonly, it loads this file, and has all its data again. But if somebody turns on
	// appendonly while the process runs, the server overwrites the file with its incomplete data. Then its identity
	// is no longer valid.
	unpersisted string
}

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
		if !slices.Contains(r.list, id.origin()) {
			r.list = append(r.list[max(0, len(r.list)+1-maxRevoked):], id.origin())
		}
	}
	if slices.Contains(r.list, id.origin()) {
		return startedWithoutFile
	}
	return ""
}
