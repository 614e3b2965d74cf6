// Package move copies keys to their next servers while clients still use the present ones. The servers themselves report what
// changes meanwhile, so commands take their usual way until the switch. DESIGN.md has the protocol.
package move

import (
	"errors"
	"fmt"
	"time"

	"ringmain/internal/ioloop"
	"ringmain/internal/pace"
	"ringmain/internal/state/traits"
)

// Job says which keys move where. It must not change once it is in use.
type Job struct {
	// Servers has the zero Server for each server that takes no part.
	Servers []Server
	// From and To return the index in Servers of a key's present and next server.
	From, To func(key []byte) int
	// Refuges are databases whose keys stay.
	Refuges []int
	// Lossless is set if the move must fail rather than forget a key.
	Lossless bool
	// AcceptsLoss is set if a Lossless job may leave out the parts of keys that cannot be copied, such as compaction rules.
	AcceptsLoss bool
	// Cluster is set if the keys go to the primaries of a Redis Cluster.
	Cluster bool
	// Embedded is set for servers that have no DUMP and report no changes. Clients must not use them during the copy.
	Embedded bool
	// Restores is set if the sources of a Homing are Files. Its preview then also tells whether the homes can take the keys.
	Restores bool
	// SealChannel is set in a fleet. Seal publishes there on each server, so that all proxies can tell the notifications about
	// copies from later ones.
	SealChannel string
}

// Server is a server in a Job.
type Server struct {
	Name string
	// RunID identifies the process that must answer, unless it is "".
	RunID string
	Way   Way
	// Gives and Takes say whether keys can leave and arrive. Keys for a server that is Out are forgotten.
	Gives, Takes, Out bool
	// Joins is set if the server has not been in use, so it lacks the pool's functions.
	Joins bool
	// Unchecked is set if the server may turn out to be another pool's. If it has keys, Survey tries no write there.
	Unchecked bool
	// Replicas has the servers that must execute its writes, too. If there are any, Traits has its own.
	Replicas []traits.Server
	Traits   traits.Traits
}

// Way says how to connect to a server.
type Way struct {
	Address string
	// Dial is nil, or takes the place of ioloop.Loop.Dial.
	Dial     func(loop ioloop.Loop, address string, timeout time.Duration, h ioloop.Handler)
	Username string
	// Password returns the present password, or "". It can be nil.
	Password func() string
	// NextPassword returns another password than those that the server has rejected, if there is one. It can be nil.
	NextPassword func(rejected []string) (string, bool)
	// Pin is zero for a server with the pool's login and TLS settings.
	Pin Pin
	// Name is the name of the connection, by which a successor finds and closes it.
	Name string
	// Connect limits the time to connect, and Reply the time for each reply.
	Connect, Reply time.Duration
}

func (w *Way) password() string {
	if w.Password == nil {
		return ""
	}
	return w.Password()
}

func (w *Way) auth(password string) []string {
	if w.Username == "" {
		return []string{"AUTH", password}
	}
	return []string{"AUTH", w.Username, password}
}

// Host is where a Copier runs.
type Host struct {
	World pace.World
	Loop  ioloop.Loop // for the connections
	Board *Board

	// Only SwitchOver needs the next two.

	// Hold makes some writes wait until its next call, but for at most limit. busy is nil for none. Hold is nil in a fleet, whose
	// Switch.Try holds the moving keys for a while before the seal.
	Hold func(busy *Busy, limit time.Duration)
	// MaxBusyPause returns how long these writes may wait for the seal.
	MaxBusyPause func() time.Duration
}

// Errors of this package wrap one of these, unless another attempt can succeed without a change.
var (
	// ErrDenied means that a server, or Ringmain's account there, lacks a command.
	ErrDenied = errors.New("the account lacks a command")
	// ErrImpossible means that an operator must correct something first.
	ErrImpossible = errors.New("the keys cannot move")
	// ErrUnexpected means that a key moves to a server whose Takes is not set.
	ErrUnexpected = errors.New("a key moves to a server that is not prepared")
	// ErrSlow is the error of Copier.Seal if its time is up.
	ErrSlow = errors.New("the last changes were not copied in time")
)

// failure is an error of a kind, such as ErrDenied, whose text does not repeat the kind.
type failure struct {
	kind error
	text string
}

func (f *failure) Error() string { return f.text }
func (f *failure) Unwrap() error { return f.kind }

func fail(kind error, format string, args ...any) error {
	return &failure{kind, fmt.Sprintf(format, args...)}
}

// Impossible returns an error that wraps ErrImpossible.
func Impossible(format string, args ...any) error { return fail(ErrImpossible, format, args...) }

// reserved begins the names of Ringmain's own keys, which never move.
const reserved = "__ringmain:"

// IsReserved reports whether a key is one of Ringmain's own.
func IsReserved[T string | []byte](key T) bool {
	return len(key) >= len(reserved) && string(key[:len(reserved)]) == reserved
}

// Belongs reports whether a key is one of Ringmain's own, or is on the server with this index according to owner.
func Belongs(key string, server int, owner func(key []byte) int) bool {
	return IsReserved(key) || owner([]byte(key)) == server
}
