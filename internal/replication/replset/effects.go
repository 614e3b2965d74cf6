package replset

import (
	"log/slog"
	"time"

	"ringmain/internal/state"
	"ringmain/internal/state/traits"
)

// Effect is something that a node wants done: a Request, a Cancel, a Hurry, an Answer or a Log.
type Effect interface{ effect() }

// ID identifies a Request of a node.
type ID uint64

// Request asks for an Op, and gets one Reply. Those with the same Op.Server must be carried out in their order, and all others may
// run at the same time.
type Request struct {
	ID ID
	Op Op
	// Urgent is set if clients wait for it.
	Urgent bool
}

// Cancel says that a Request is no longer needed. It must send no further command.
type Cancel struct{ ID ID }

// Hurry says that a Request has become urgent.
type Hurry struct{ ID ID }

// Answer ends the event with a Ticket. It must not be passed on before the earlier requests to the pool have ended.
type Answer struct {
	Ticket Ticket
	Err    error
}

// Log is a line for the log. Args are those of slog.Logger.Log.
type Log struct {
	Level   slog.Level
	Message string
	Args    []any
}

func (Request) effect() {}
func (Cancel) effect()  {}
func (Hurry) effect()   {}
func (Answer) effect()  {}
func (Log) effect()     {}

// Op is the work of a Request.
type Op interface {
	// Server returns the address of the server that it is about, or "" if it is for the pool.
	Server() string
}

// State is what plans and markers say about a node.
type State struct {
	// Primary and Replicas are the addresses in its entry.
	Primary  string
	Replicas state.Addresses
	// Record is nil if the primary is not known, or if the node has no replicas any more.
	Record *state.Replication
	// Epoch is the lowest that the pool may have from now on.
	Epoch uint64
	// Waits is why the latest election has found no primary, or zero.
	Waits state.Condition
}

// KeySearch is a position in a search through all keys of a server. The zero value is the beginning.
type KeySearch struct {
	Database int
	Cursor   string
}

// The ops for the pool. Publish, Keep, TakeOut and Install are never cancelled, and do not fail.
type (
	// Publish passes a state on to all proxies, in a plan.
	Publish struct{ State State }
	// Keep is Publish for a state that can wait for the next plan or marker.
	Keep struct{ State State }
	// Store writes a state to the primary's marker, and nowhere else. No other marker may be written there before the node has had
	// the Reply, and the requests that this leads to have ended.
	Store struct{ State State }
	// TakeOut stops using the primary, and publishes a state.
	TakeOut struct {
		State State
		Why   state.Condition
	}
	// Install publishes the state of a new term. If the former primary is in use, it goes out. Why is then zero in a switchover.
	Install struct {
		State State
		Why   state.Condition
	}
	// Return examines the primary of a state, writes its marker, puts it into use, and publishes the state. Unless Promoted is set, it
	// fails at once while the pool has reasons of its own to keep the node out.
	Return struct {
		State    State
		Promoted bool
	}
	// Spread makes sure that no proxy gets another permit for the node from an earlier plan. It only needs the server at Through,
	// which must be the primary or awaited in all these plans. It sets Result.Effective.
	Spread struct{ Through string }
	// Guard makes sure that each reply that a proxy passes on from the node needs the node's permit at that moment.
	Guard struct{}
	// FinishCommands waits until the commands that are pending on the primary have ended.
	FinishCommands struct{}
	// Admit waits until the pool allows a switchover: no keys move, and no slow command runs. It does not delay later requests.
	Admit struct{}
)

// The ops for servers. One with a RunID or a Status fails if it reaches another process.
type (
	// Poll sets Result.Status with one command, and Status.Failures only WithFailures.
	Poll struct {
		Address      string
		WithFailures bool
	}
	// Inspect sets all of Result.Status. If Fences is set, it first closes the connections of earlier proxies.
	Inspect struct {
		Address string
		Fences  bool
	}
	// ReadTraits sets Result.Traits. Known has the earlier ones, which are also the result after an error.
	ReadTraits struct {
		Address string
		Known   traits.Traits
	}
	// Review is ReadTraits, and also sets Result.Past.
	Review struct {
		Address string
		Known   traits.Traits
	}
	// Vet sets Result.Unfit for a server and its future primary. If both are fit, it also sets Result.Traits for the primary, of which
	// Known has the earlier ones, and Result.UsesModules if the primary's data may need a module that the server lacks.
	// If the server NeedsCopy, it goes on with a Search for such keys, and sets Result.Search unless it has found that there are none.
	Vet struct {
		Replica    Status
		Own, Known traits.Traits
		Primary    string
		NeedsCopy  bool
		Search     KeySearch
	}
	// Configure changes a setting.
	Configure struct{ Address, Name, Value string }
	// Disarm rewrites a server's file with a login that no server accepts. It sets Result.Skipped instead if the server announces its
	// stop, which must not be saved.
	Disarm struct{ Address, RunID string }
	// SaveCopy begins a snapshot on a server that loads full copies without its disk. It sets Result.Skipped instead if the server
	// loads them from a file, which is then its dump, or if it permits no snapshot.
	SaveCopy struct{ Address string }
	// RenewLogin gives a replica a password that only this process of the primary accepts. An open link stays.
	RenewLogin struct{ Replica, Primary Status }
	// RevokeLogin deletes the account of a replica on the primary.
	RevokeLogin struct{ Replica, Primary string }
	// Attach makes a server follow the primary, with a new login. Result.Status has its counters from before it has followed.
	Attach struct {
		Replica, Primary Status
		// Route is the Upstream with which it has last got in sync with this process, or "".
		Route string
		// Shield makes it keep its data until it has loaded a full copy. Result.Shielded says whether it does, even after an error.
		Shield bool
		// FullCopy rules out a partial resync. If ViaReplica is set, it must first become a replica for that.
		FullCopy, ViaReplica bool
		// MayEvict is set if it can evict keys until it has become a replica.
		MayEvict bool
	}
	// DropName makes a replica that follows a host name follow the IP address of its link instead, unless something translates
	// addresses on the way. The replica then connects again.
	DropName struct{ Replica, Primary Status }
	// InspectLink sets Result.End.
	InspectLink struct{ Replica, Primary string }
	// Relink makes a replica connect again, with a new login. It sets Result.Skipped instead if the replica has made progress since its
	// status. Unless the link IsOpen, it uses the primary's next address, and sets Result.Failure.
	Relink struct {
		Replica, Primary Status
		// Route is as in Attach.
		Route  string
		IsOpen bool
	}
	// Nudge adds a message to a primary's stream, to which nobody subscribes.
	Nudge struct{ Primary string }
	// Promote closes the connections of earlier proxies, and makes a server a primary. Then it does what Inspect does. It fails
	// on another process than RunID, unless that is "".
	Promote struct{ Address, RunID string }
	// Release makes a server that Ringmain has attached a primary, and deletes its account on its former primary.
	Release struct{ Replica, Primary string }
	// CatchUp fails unless a replica gets as far as a status of the primary within a time, see Status.CatchesUp.
	CatchUp struct {
		Replica state.Replica
		Primary Status
		Within  time.Duration
	}
	// CheckCounter sets Result.Counts if a primary has a write counter that orders copies, and states its format. It sets Result.Unfit
	// instead if the account may not raise the counter, which it does not check with HasRights.
	CheckCounter struct {
		Primary   string
		HasRights bool
	}
	// BeginCounter gives a primary what CheckCounter looks for. It leaves a counter alone that has begun. If the server refuses, it sets
	// Result.Unfit.
	BeginCounter struct{ Primary, RunID string }
	// FindSettings sets Result.Settings.
	FindSettings struct{ Primary string }
	// ShareSettings is FindSettings, and then gives a replica the primary's values of these settings and of those in Known, except for
	// the one in Except.
	ShareSettings struct {
		Replica, Primary string
		Known            []string
		Except           string
	}
)

// Server implements Op, like the methods below.
func (Publish) Server() string        { return "" }
func (Keep) Server() string           { return "" }
func (Store) Server() string          { return "" }
func (TakeOut) Server() string        { return "" }
func (Install) Server() string        { return "" }
func (Return) Server() string         { return "" }
func (Spread) Server() string         { return "" }
func (Guard) Server() string          { return "" }
func (FinishCommands) Server() string { return "" }
func (Admit) Server() string          { return "" }

func (o Poll) Server() string          { return o.Address }
func (o Inspect) Server() string       { return o.Address }
func (o ReadTraits) Server() string    { return o.Address }
func (o Review) Server() string        { return o.Address }
func (o Vet) Server() string           { return o.Replica.Address }
func (o Configure) Server() string     { return o.Address }
func (o Disarm) Server() string        { return o.Address }
func (o SaveCopy) Server() string      { return o.Address }
func (o RenewLogin) Server() string    { return o.Replica.Address }
func (o RevokeLogin) Server() string   { return o.Replica }
func (o Attach) Server() string        { return o.Replica.Address }
func (o DropName) Server() string      { return o.Replica.Address }
func (o InspectLink) Server() string   { return o.Replica }
func (o Relink) Server() string        { return o.Replica.Address }
func (o Nudge) Server() string         { return o.Primary }
func (o Promote) Server() string       { return o.Address }
func (o Release) Server() string       { return o.Replica }
func (o CatchUp) Server() string       { return o.Replica.Address }
func (o CheckCounter) Server() string  { return o.Primary }
func (o BeginCounter) Server() string  { return o.Primary }
func (o FindSettings) Server() string  { return o.Primary }
func (o ShareSettings) Server() string { return o.Replica }
