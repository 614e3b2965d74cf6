// Package servererr classifies the error replies of Redis and compatible servers. Each caller decides what to do about a kind. The words
// of an error that only one command can cause stay with the code that sends this command.
//
// Any goroutine may call the functions. KindOf and OfReply do not allocate, and read only the first few bytes.
package servererr

import "slices"

// Kind is what an error reply says.
type Kind uint8

// The kinds that have an error code of their own.
const (
	// Other is any error without a kind, or no error.
	Other Kind = iota

	NeedsPassword // NOAUTH
	WrongPassword // WRONGPASS; see also InvalidPassword
	NoPermission  // NOPERM
	ProtectedMode // DENIED

	Loading     // LOADING
	Busy        // BUSY: a script is running
	PrimaryDown // MASTERDOWN
	ReadOnly    // READONLY
	OutOfMemory // OOM
	CannotSave  // MISCONF
	NoReplicas  // NOREPLICAS

	Moved       // MOVED
	Ask         // ASK
	TryAgain    // TRYAGAIN
	ClusterDown // CLUSTERDOWN
	CrossSlot   // CROSSSLOT

	NoScript    // NOSCRIPT
	NotBusy     // NOTBUSY
	Unkillable  // UNKILLABLE
	ExecAborted // EXECABORT
	WrongType   // WRONGTYPE
	NoGroup     // NOGROUP
	KeyExists   // BUSYKEY

	UnblockedByClient   // UNBLOCKED, by CLIENT UNBLOCK
	UnblockedByDemotion // UNBLOCKED, because the server has become a replica
	UnblockedOtherwise  // UNBLOCKED, for example because a stream was deleted
)

// The kinds that share the code ERR. See Kind.IsGeneric.
const (
	// Generic is ERR with any words but those below.
	Generic Kind = iota + 128

	InvalidPassword // WrongPassword before Redis 6
	TooManyClients  // maxclients is reached
	UnknownCommand  // the server lacks the command, or has renamed it
	UnknownArgument // a subcommand or an option is unknown
	ProtocolError   // the server has not read the request, and closes the connection
)

// Is reports whether k is one of the kinds.
func (k Kind) Is(kinds ...Kind) bool { return slices.Contains(kinds, k) }

// IsGeneric reports whether the error has the code ERR.
func (k Kind) IsGeneric() bool { return k >= Generic }

// IsAboutCommand reports whether the error has the code ERR or NOPERM, and not one for the state of a server or a key.
func (k Kind) IsAboutCommand() bool { return k.IsGeneric() || k == NoPermission }

// RejectsPassword reports whether a server of any version has rejected the user or the password.
func (k Kind) RejectsPassword() bool { return k == WrongPassword || k == InvalidPassword }

// IsNotReady reports whether the server refuses even reads at the moment. This passes by itself.
func (k Kind) IsNotReady() bool { return k == Loading || k == Busy || k == PrimaryDown }

// IsUnblocked reports whether the error has the code UNBLOCKED.
func (k Kind) IsUnblocked() bool {
	return k.Is(UnblockedByClient, UnblockedByDemotion, UnblockedOtherwise)
}
