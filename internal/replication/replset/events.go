package replset

import (
	"time"

	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// Event is something that happens to a node. It is one of the types in this file.
type Event interface{ event() }

// Tick tells the node the state of its pool, and lets it take the steps that are due. Send it at the time that Node.Due returns,
// whenever View.Down changes, and before each event with a Ticket.
type Tick struct{ View View }

// View is all that a node knows about its pool.
type View struct {
	// Pool and Name are the names of the pool and the node.
	Pool, Name string
	// Identity is that of the pool. Until HasID is set, it may only be what the configuration says.
	Identity state.Identity
	HasID    bool
	// Started is set once the pool has served its first plan.
	Started bool
	// Epoch is the pool's latest one.
	Epoch uint64
	// HasWeight is false while the node joins or leaves the pool. It gets no other primary then.
	HasWeight bool
	// Out is what the pool tells operators while the node is not in use.
	Out state.Condition

	// Down is why the health checks consider the primary down, or zero.
	Down state.Condition
	// Reached has the replicas that most proxies of a fleet reach, even if the coordinator does not.
	Reached []string
	// Missed has the replicas whose echoes or notices most proxies do not get.
	Missed []string
	// LongSilent has the replicas that have left this proxy's other requests unanswered for as long as a failed call and askAgainTime.
	LongSilent []string
	// NeedRewrite has the servers that have failed to write their append-only files, and have not rewritten them since.
	NeedRewrite []string
	// ModuleRefusals counts the writing commands of modules that this proxy has seen the node's primaries refuse.
	ModuleRefusals int64

	// MinCopies and Readable are the settings for the fields of state.Replication with these names.
	MinCopies int
	Readable  bool
	// Refusals has the risks that the operator has not accepted.
	Refusals Refusals
	// PollInterval is the time from one poll of the primary to the next, and from one election to the next.
	PollInterval time.Duration
	// AttachInterval is the pause between two attempts to attach a replica.
	AttachInterval time.Duration
	// SubscribeTime is how long proxies get to subscribe on the new primary in a switchover, before anybody can publish there.
	SubscribeTime time.Duration
}

// Refusals has for each risk the clause on how to accept it, or "" if it is accepted.
type Refusals struct {
	// SavedRole is for a server that certainly has one, and Misreading for a replica that would misread its primary's values.
	SavedRole, Misreading string
}

// Reply has the result of the Request with an ID. It is ignored if the node has entered another phase since, and so may have another
// term or primary.
type Reply struct {
	ID ID
	Result
}

// Result is the outcome of an Op. Each Op says which fields it sets.
type Result struct {
	// Err is set if the Op has failed. A server may have executed any of its commands all the same.
	Err    error
	Status Status
	Traits traits.Traits
	Past   Past
	// Unfit is why a server cannot be a replica, or zero.
	Unfit state.Condition
	// Settings has the names of the settings that clients have changed on the primary.
	Settings []string
	// Search is where the next Vet must go on, or zero.
	Search KeySearch
	// Effective is the time from which no proxy has a permit from an earlier plan.
	Effective   time.Time
	End         LinkEnd        // from InspectLink
	Failure     ConnectFailure // from Relink
	UsesModules bool           // from Vet
	Shielded    bool           // from Attach
	Skipped     bool           // from Disarm, SaveCopy and Relink
	Counts      bool           // from CheckCounter
}

// ProcessChanged says that a connection for clients has reached another process than the primary's.
type ProcessChanged struct{}

// TakenOut says that the pool has stopped using the primary by itself, for example because it has loaded other data.
type TakenOut struct{}

// Ticket identifies an event that gets exactly one Answer. It is never 0.
type Ticket uint64

// Order asks for a switchover or a forced failover. The Answer comes when the new primary is in use.
type Order struct {
	Ticket Ticket
	state.Failover
	// Among has the servers that may become the primary in a switchover, or is nil for all.
	Among []string
}

// Rebuild gives the replica at an address a full copy, even if it may have writes that the primary lacks. The Answer comes when the copy
// has begun.
type Rebuild struct {
	Ticket  Ticket
	Address string
}

// SetReplicas gives a node in use other replicas. Those that leave are dropped and detached first, and keep their data.
type SetReplicas struct {
	Ticket   Ticket
	Replicas state.Addresses
}

// Withdraw ends a SetReplicas, unless the new list is being stored already.
type Withdraw struct{ Ticket Ticket }

// Locate finds the primary among the servers of an entry, while the pool starts. It changes nothing on these servers, which may be
// another pool's. After the Answer, Node.State has the result. No other event with a Ticket may come before that.
type Locate struct {
	Ticket Ticket
	Entry  state.Listed
}

// Establish completes Locate for servers that belong to the pool: it promotes the chosen one if that is still a replica.
type Establish struct{ Ticket Ticket }

// Join is Locate and Establish for a node that is about to join a pool in use.
type Join struct{ Ticket Ticket }

// Begin ends the phase Starting, with the entry and the record that the pool has published. The record is only nil if the node is
// not in use.
type Begin struct {
	Entry  state.Listed
	Record *state.Replication
	InUse  bool
	// IsByPredecessor is nil unless Record is from the last plan of an earlier coordinator. It reports whether a marker is that one's.
	IsByPredecessor func(*state.Marker) bool
}

func (Tick) event()           {}
func (Reply) event()          {}
func (ProcessChanged) event() {}
func (TakenOut) event()       {}
func (Order) event()          {}
func (Rebuild) event()        {}
func (SetReplicas) event()    {}
func (Withdraw) event()       {}
func (Locate) event()         {}
func (Establish) event()      {}
func (Join) event()           {}
func (Begin) event()          {}
