package topology

import (
	"time"

	"ringmain/internal/state"
)

// usage is the state of a server in the protocol.
type usage uint8

const (
	up       usage = iota // in use
	rerouted              // out, and other servers have its keys
	unserved              // out, and commands on its keys fail
)

// server is the Controller's knowledge about a server. The groups of fields say when they have a meaning.
type server struct {
	state.Listed // without a name if the slot is empty, and then unserved
	state        usage
	condition    state.Condition // why it is out, or how it came into use; others get the result of published
	since        time.Time
	runID        string // the run id of the server's process when it was last in use; "" if the server was never in use
	marker       string // the expected value of MarkerKey, "" if there should be none
	// retry is the earliest time at which settle tries again to improve the state of the server.
	retry time.Time

	// node is nil unless the slot has replicas, see Controller.nodeIn. replication is the record that it has last published, or nil.
	node        *node
	replication *state.Replication
	// countedAt is the latest time at which the server is known to have had a write counter, or zero once that is deleted.
	countedAt time.Time

	// In a cache:

	// refugeUsed is set if the refuge may have keys.
	refugeUsed bool
	// dirty is set while the refuge may have old values. A dirty refuge is not used.
	dirty bool

	// In a cache, while the server is out:

	// complete is set if the record covers the whole time since the server was taken out.
	complete bool
	// record has the names of the keys that clients have written on other servers while this server was out.
	record map[string]struct{}
	// recordLost is the reason why keys are missing in the record, or "" if no keys are missing. This reason stays set
	// until the server is back, and the record is of no use then.
	recordLost string
	// shared is set while a server of a fleet is out that has been in use.
	shared *sharedRecord
	// stop belongs to stop.go.
	stop plannedStop

	// Until its first use by this Controller:

	// inherited is the run id that the node's server had under the previous Controller, or "". wasOut is set if this server
	// was out when that Controller ended.
	inherited string
	wasOut    bool
	// vouched is the run id of a server at a new address whose data an attempt to start has found current. This attempt may
	// have replaced the marker that has shown it.
	vouched string

	// On the way into use:

	// killed is set if the connections of other Ringmain processes to this server have been closed.
	killed bool
	// unknownData is set if the server has data that Ringmain neither uses nor deletes on its own. It is never up then.
	unknownData bool
	// newcomer is set if it has waited with data of others before the pool has ever used its address. It only counts without a runID.
	newcomer bool
	// judged is the run id of the process that was examined last.
	judged string
	// foreign is set if it is another pool's, and stranger if the process judged is one, see strangers.go. The server is never up then.
	foreign, stranger bool
	// recount is the earliest time at which a stranger's condition gets another number of keys.
	recount time.Time
	// adopted is what the operator has decided about this data with "ringmain adopt". It is reset when the server is in use.
	adopted adoption
	// emptying is the logged reason of a FLUSHALL that the server has not confirmed yet.
	emptying string
	// trouble is the last error that kept the server out of service.
	trouble string

	// In a durable pool, see proof.go and strays.go:
	// lacks is set if the server may not have all keys that it had when the latest move began, or has got from this move.
	lacks bool
	// strays is the number of its strays at the time searched, and strayHomes has the slots to which they belong. unsearched is set
	// until the sweep has counted them again.
	strays     int
	strayHomes map[int]bool
	searched   time.Time
	unsearched bool
	origin     origin
	// released is set while the server is out, if its strays on other servers may become visible.
	released bool
	// emptiedAt and restartedAt are as in Holdings.
	emptiedAt, restartedAt int64

	// Around a move:

	// leftovers is set if the server may still have keys that a change of the list has given to other servers. In a durable pool,
	// all its misplaced keys are then from that change.
	leftovers bool
	// cleaning is the progress of their deletion. It is nil before the deletion begins, and while the server is out.
	cleaning *cleaning
	// receives is set while the server gets copies, which the sweep must not delete. It implies leftovers.
	receives bool
	// copied is as in Annex.
	copied string
	// saving follows the snapshot that has the server's proof, from the switch until the sweep begins there.
	saving *Securing
	// keepsData is as in Holdings, see keep_data.go.
	keepsData bool
	// hadKeys is set if the server is leaving, rather than has failed to join.
	hadKeys bool

	// Around a drain, which either reroutes the keys (drained and out) or moves them (drained and vacated):

	// drained is set if the server gets no keys until an operator undrains it.
	drained bool
	// vacated is as in Layout. Unless the server is drained, it gets its keys back, at the time refill or later.
	vacated bool
	refill  time.Time
}

// adoption is the decision of an operator about the data on a server, see server.unknownData.
type adoption uint8

const (
	notAdopted adoption = iota
	adoptData
	adoptEmpty
)

// published returns the condition for plans and operators.
func (s *server) published() state.Condition {
	c := s.condition
	c.Unadopted = s.unknownData
	c.Newcomer = s.newcomer && s.runID == ""
	if c.StrangerID = ""; s.stranger {
		c.StrangerID = s.judged
	}
	if c.Code == state.QuorumServer {
		c.Unadopted = false
	}
	return c
}

// hasKeys reports whether keys belong to the server.
func (s *server) hasKeys() bool { return s.Weight > 0 && !s.vacated }

// mayReturn reports whether the server is out, and neither its weight nor an operator keeps it so.
func (s *server) mayReturn() bool {
	return s.Weight > 0 && s.state != up && (!s.drained || s.vacated) && (!s.unknownData || s.adopted != notAdopted)
}

// needsSweep reports whether the server is in use, and has leftovers to delete or strays to count.
func (s *server) needsSweep() bool { return s.state == up && (s.leftovers || s.unsearched) }

// mustLeave reports whether the server must leave the list, because it has no weight, no leftovers that can be swept, and no strays
// that can be shown. One that keeps its data leaves at once.
func (s *server) mustLeave() bool {
	return s.Name != "" && s.Weight == 0 && (s.state != up || s.keepsData || !s.leftovers && !s.mayHaveStrays())
}
