package voting

import "ringmain/internal/consensus/misfit"

// Command is a client's command for the lock engine or the counter engine. All its keys match the same pattern.
type Command struct {
	// Name is the command's name in lower case, such as "set". Subcommands have the form "client|id".
	Name string
	// Args is the complete request. Keys has the index of each key in Args. There is at least one key. When Engine.Do is
	// called, both slices become the property of the engine.
	Args [][]byte
	Keys []int
	// If the command is EVALSHA, Text is the text of the script, or nil if Ringmain does not have it.
	Text []byte
	// Protocol is the RESP version of the reply, 2 or 3.
	Protocol int
	// All keys of the command match the same pattern. Pattern is the index of this pattern in the settings of the engine.
	Pattern int
	// If Promise is not nil, the engine sets the fields of the Promise before it passes on the reply. The caller needs a
	// Promise if the client is on another event loop, because it takes time until the reply reaches that loop.
	Promise *Promise
}

// Promise says until when Ringmain may send a reply to the client. For example, a reply that grants a lock would be wrong
// after the lock has expired.
type Promise struct {
	// Latest is the latest time at which the reply may be sent. If Latest is zero, there is no limit.
	Latest Instant
	// Instead is the reply to send if Latest has passed.
	Instead []byte
	// Renew, if not nil, gives a late reply another chance. Call it on the engine's event loop, and drop that reply. The engine then
	// calls the command's done again, with a new Promise, or with the broken one without Renew.
	Renew func()
}

// Broken reports whether it is too late to send the original reply.
func (p *Promise) Broken(now Instant) bool { return p.Latest != (Instant{}) && now.Since(p.Latest) > 0 }

// Engine executes commands. It must only be used on one event loop.
type Engine interface {
	// Do executes a command or refuses it. done is called on the event loop, perhaps before Do returns: exactly once, and
	// once more for each Promise.Renew. Commands of one client on one key are executed in the order of the calls.
	//
	// The caller calls cancel if the client will not get the reply: because the client has disconnected, or because the
	// reply was too late for its Promise. The engine then need not execute the command. If the command has already taken
	// a lock, the engine releases this lock. It also calls done if the command was cancelled. cancel can be called at any
	// time, even after done. It is nil if the command cannot be cancelled.
	Do(c Command, done misfit.ReplyFunc) (cancel func())
}
