// Package session has the interfaces through which features see a client's session. Each feature declares an interface
// Session from those that it needs, and can touch nothing else. All methods may only be called on the session's loop.
//
// A function that executes a command and returns done returns false if the command must wait. It has then sent and
// changed nothing, and is called again with the same request when the session resumes.
package session

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/proxy/local"
	"ringmain/proxy/locate"
	"ringmain/proxy/servers"
	"ringmain/resp"
	"ringmain/router"
)

// View has the facts about a session.
type View interface {
	// Gone reports whether the client gets no more replies.
	Gone() bool
	Loop() ioloop.Loop
	// Servers returns the loop's connections to the servers.
	Servers() *servers.Set
	// Options returns the current options of a server.
	Options(server int32) *backend.Options
	Client() *local.Client
	// Scope selects the pools that the client can use.
	Scope() router.Scope
}

// Replies answers the current command: at once, or later through a reply slot.
type Replies interface {
	// Answer sends a complete reply, after the pending ones. It copies the reply.
	Answer(reply []byte)
	// Fail answers with an error. text begins with the error code, such as ERR.
	Fail(text string)
	// Unsupported is Fail for a command that Redis would execute.
	Unsupported(text string)
	// OpenSlot adds a slot for the reply to a request of size bytes, and returns its number.
	OpenSlot(size int) (seq uint64)
	// SetEdit replaces the Edit of a slot. edit may be nil.
	SetEdit(seq uint64, edit Edit)
	// Receiver fills the slots.
	backend.Receiver
}

// Edit returns the reply for the client. reply is the complete reply of the server, and is only valid during the call. The
// result can be a part of reply.
type Edit func(reply []byte) []byte

// Waits keeps a client's commands in order.
type Waits interface {
	// CaughtUp reports whether no reply is pending. If one is, the current command must wait.
	CaughtUp() bool
	// MayBlock reports whether a command that can wait for long may begin. If not, done is set if the client has left,
	// and otherwise the command must wait.
	MayBlock() (ok, done bool)
	// Suspend keeps the session from executing commands until no reply is pending, or until Resume is called.
	Suspend()
	// Block is Suspend for a command that can wait for long, and that CLIENT UNBLOCK can end.
	Block()
	Resume()
}

// Sender sends requests to places.
type Sender interface {
	// Admits reports whether a request of size bytes may be sent to p now. If not, the current command must wait.
	Admits(p router.Place, size int) bool
	// ConnTo returns the connection on which the session sends commands to a place.
	ConnTo(p router.Place) *backend.Conn
	// SharedConn returns the shared connection to a place, even if the client has its own for CLIENT TRACKING.
	SharedConn(p router.Place) *backend.Conn
	// RawRequest returns the bytes of a request. They are valid until the session executes or answers something.
	RawRequest(r *resp.Request) []byte
	// RecordWrites must be called right before a command is sent to a refuge on conn.
	RecordWrites(conn *backend.Conn, cmd *command.Command, args [][]byte)
	// RememberWrite must be called when a command is sent to p, for a later WAIT.
	RememberWrite(cmd *command.Command, p router.Place)
}

// Finder returns what locates the client's keys in the current snapshot.
func Finder(s View) locate.Finder {
	return locate.Finder{Snapshot: s.Servers().Snapshot(), Scope: s.Scope(), Database: s.Client().Database}
}
