package proxy

import (
	"bytes"
	"maps"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/resp"
)

// The command table lacks the commands of modules and of newer servers. When a client sends such a
// command, the loop asks a server for its COMMAND INFO, and keeps the answer for a while.

// How long a loop keeps the answer to COMMAND INFO: knownFor if the servers have the command, and unknownFor if they do
// not. After that, the loop asks again when a client sends the command, because servers can load modules at any time.
const (
	knownFor   = time.Minute
	unknownFor = 5 * time.Second
	// If the server returned an error, the loop keeps this error for the time failedFor. This is just long enough to
	// pass the error to all clients that have waited for the answer.
	failedFor = 100 * time.Millisecond
)

const (
	maxLearned     = 1024     // the number of commands for which a loop keeps the answer
	maxDescription = 64 << 10 // the maximum size of a reply to COMMAND INFO, in bytes
)

// learnedKey consists of the name of a command, and the pool whose servers were asked about this command. The field
// pool is the index of the pool's first server.
type learnedKey struct {
	pool int32
	name string
}

// learned is what a loop knows about a command that is not in the command table. It implements backend.Receiver for the
// reply to COMMAND INFO.
type learned struct {
	core    *Core
	name    string
	pending bool             // the server has not answered yet
	reply   []byte           // the part of the answer that has arrived
	waiters []*Session       // sessions that wait for the answer
	command *command.Command // nil if the servers do not have the command
	failure []byte           // the error for the client, if the server did not answer the question
	expires time.Duration    // the value of loop.Elapsed() at which the answer expires
}

// unlisted finds a command that is not in the command table. cmd is nil if the servers do not have this command either.
// If handled is true, unlisted has answered the request with an error. If waits is true, the session has to wait until
// a server has answered, and then resumes with the same request.
func (s *Session) unlisted(args [][]byte) (cmd *command.Command, handled, waits bool) {
	// Accounts with a key_prefix cannot use unlisted commands, because these might use keys of other accounts.
	// Unauthenticated clients must not cause work for servers.
	if s.tenant != nil || s.access == noAccess || fromBrowser(args[0]) {
		return nil, false, false
	}
	name := command.NameToLearn(args)
	if name == "" {
		return nil, false, false
	}
	c := s.core
	key := learnedKey{c.Servers.Snapshot().AllPlaces(s.scope).First, name}
	l := c.learned[key]
	if l == nil || !l.pending && c.loop.Elapsed() >= l.expires {
		l = s.learn(key)
	}
	switch {
	case l == nil: // the server's queue is full
		return nil, false, true
	case l.pending:
		s.waitsForWritable = true
		l.waiters = append(l.waiters, s)
		return nil, false, true
	case l.failure != nil:
		s.abortTransaction()
		s.answer(l.failure)
		return nil, true, false
	case l.command != nil && l.command.IsContainer() && len(args) > 1:
		if cmd = l.command.Subcommand(args[1]); cmd == nil {
			s.abortTransaction()
			s.answer(resp.AppendUnknownSubcommand(s.scratch(), l.command.Name, args[1]))
		}
		return cmd, cmd == nil, false
	}
	return l.command, false, false
}

// learn asks a server for the COMMAND INFO of a command. If the server's queue is full, it returns nil, and the session
// resumes when there is room.
func (s *Session) learn(key learnedKey) *learned {
	c, place := s.core, s.anyPlace()
	request := resp.AppendCommand(nil, "COMMAND", "INFO", key.name)
	server := c.Servers.Server(place.Server)
	if !server.Admits(len(request)) {
		s.waitFor(server)
		return nil
	}
	if len(c.learned) >= maxLearned {
		maps.DeleteFunc(c.learned, func(_ learnedKey, l *learned) bool { return !l.pending })
	}
	if c.learned == nil {
		c.learned = map[learnedKey]*learned{}
	}
	l := &learned{core: c, name: key.name, pending: true}
	c.learned[key] = l
	server.Conn(2, s.database(place)).Send(l, 0, request, false, false)
	return l
}

// Reply implements backend.Receiver.
func (l *learned) Reply(_ uint64, b []byte, last bool) {
	if len(l.reply)+len(b) <= maxDescription {
		l.reply = append(l.reply, b...)
	}
	if !last {
		return
	}
	switch text, refused := resp.ErrorText(l.reply); {
	case refused && !bytes.HasPrefix(text, []byte("ERR ")) && !bytes.HasPrefix(text, []byte("NOPERM ")):
		l.failure = l.reply // such as BUSY: another attempt may succeed
		l.finish(failedFor)
	default:
		l.command = command.Learn(l.name, l.reply)
		if l.command != nil {
			l.finish(knownFor)
		} else {
			l.finish(unknownFor)
		}
	}
}

// Failed implements backend.Receiver.
func (l *learned) Failed(_ uint64, f *backend.Failure) {
	l.failure = f.AppendReply(nil)
	l.finish(failedFor)
}

// finish is called when the answer is known. lifetime is how long the loop keeps the answer. The sessions that wait for
// the answer resume.
func (l *learned) finish(lifetime time.Duration) {
	waiters := l.waiters
	l.pending, l.reply, l.waiters = false, nil, nil
	l.expires = l.core.loop.Elapsed() + lifetime
	for _, s := range waiters {
		s.Writable()
	}
}

// fromBrowser reports whether a command name shows that the client sends HTTP. A malicious web page can make a browser
// send an HTTP request to Ringmain's port, with Redis commands in it. So Ringmain closes such connections, like Redis.
func fromBrowser(name []byte) bool {
	return bytes.EqualFold(name, []byte("post")) || bytes.EqualFold(name, []byte("host:"))
}
