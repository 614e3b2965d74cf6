// Package unlisted has what a loop knows about commands that are not in the command table.
//
// The command table lacks the commands of modules and of newer servers. When a client sends such a
// command, the loop asks a server for its COMMAND INFO, and keeps the answer for a while.
package unlisted

import (
	"maps"
	"slices"
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/internal/servererr"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// How long a loop keeps the answer to COMMAND INFO: KnownFor if the servers have the command, and UnknownFor if they do
// not. After that, the loop asks again when a client sends the command, because servers can load modules at any time.
const (
	KnownFor   = time.Minute
	UnknownFor = 5 * time.Second
	// If the server returned an error, the loop keeps this error for the time FailedFor. This is just long enough to
	// pass the error to all clients that have waited for the answer.
	FailedFor = 100 * time.Millisecond
)

const (
	MaxAnswers     = 1024     // the number of commands for which a loop keeps the answer
	maxDescription = 64 << 10 // the maximum size of a reply to COMMAND INFO, in bytes
)

// Key consists of the name of a command, and the pool whose servers were asked about this command. The field
// Pool is the index of the pool's first server.
type Key struct {
	Pool int32
	Name string
}

// Answer is what a loop knows about a command that is not in the command table. It implements backend.Receiver for the
// reply to COMMAND INFO.
type Answer struct {
	loop    ioloop.Loop
	name    string
	Pending bool               // the server has not answered yet
	reply   []byte             // the part of the answer that has arrived
	waiters []*session.Session // sessions that wait for the answer
	Command *command.Command   // nil if the servers do not have the command
	Failure []byte             // the error for the client, if the server did not answer the question
	expires time.Duration      // the value of loop.Elapsed() at which the answer expires
}

// Answers has the answers that a loop keeps. Only that loop may use it. The zero value has none.
type Answers struct{ byKey map[Key]*Answer }

// Len returns the number of answers.
func (a *Answers) Len() int { return len(a.byKey) }

// Forget deletes the answers from the pools whose first server has one of these numbers.
func (a *Answers) Forget(numbers []int32) {
	maps.DeleteFunc(a.byKey, func(key Key, _ *Answer) bool { return slices.Contains(numbers, key.Pool) })
}

// find returns the answer about a command, or nil if a server must be asked. now is the loop's Elapsed.
func (a *Answers) find(key Key, now time.Duration) *Answer {
	if l := a.byKey[key]; l != nil && (l.Pending || now < l.expires) {
		return l
	}
	return nil
}

// add adds a pending answer. The caller must send COMMAND INFO, with the result as its Receiver.
func (a *Answers) add(key Key, loop ioloop.Loop) *Answer {
	if len(a.byKey) >= MaxAnswers {
		maps.DeleteFunc(a.byKey, func(_ Key, l *Answer) bool { return !l.Pending })
	}
	if a.byKey == nil {
		a.byKey = map[Key]*Answer{}
	}
	l := &Answer{loop: loop, name: key.Name, Pending: true}
	a.byKey[key] = l
	return l
}

// wait calls s.Writable when the answer is no longer pending.
func (l *Answer) wait(s *session.Session) { l.waiters = append(l.waiters, s) }

// Reply implements backend.Receiver.
func (l *Answer) Reply(_ uint64, b []byte, last bool) {
	if len(l.reply)+len(b) <= maxDescription {
		l.reply = append(l.reply, b...)
	}
	if !last {
		return
	}
	switch text, refused := resp.ErrorText(l.reply); {
	case refused && !servererr.KindOf(text).IsAboutCommand():
		l.Failure = l.reply // such as BUSY: another attempt may succeed
		l.finish(FailedFor)
	default:
		l.Command = command.Learn(l.name, l.reply)
		if l.Command != nil {
			l.finish(KnownFor)
		} else {
			l.finish(UnknownFor)
		}
	}
}

// Failed implements backend.Receiver.
func (l *Answer) Failed(_ uint64, f *backend.Failure) {
	l.Failure = f.AppendReply(nil)
	l.finish(FailedFor)
}

// finish is called when the answer is known. lifetime is how long the loop keeps the answer. The sessions that wait for
// the answer resume.
func (l *Answer) finish(lifetime time.Duration) {
	waiters := l.waiters
	l.Pending, l.reply, l.waiters = false, nil, nil
	l.expires = l.loop.Elapsed() + lifetime
	for _, s := range waiters {
		s.Writable()
	}
}
