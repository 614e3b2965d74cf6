package quorumkeys

import (
	"bytes"

	"github.com/tidwall/redcon"

	"ringmain/internal/consensus/misfit"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// request is a command on quorum keys that an executor executes for a session.
type request struct {
	s          *session.Session
	pending    *Pending // the list of s
	pool       *Pool
	seq        uint64 // the number of the reply slot
	cancel     func() // nil if the command cannot be cancelled, or was already cancelled
	prev, next *request
	// pattern, name, database and the beginning of the first key describe the command if it is refused.
	pattern  *session.QuorumKeys
	name     string
	database int
	key      []byte
	// edit turns the executor's reply into the reply for the client. If edit is nil, the client gets the executor's
	// reply.
	edit func(reply []byte) []byte
	// lockWatch is set if the command is a GET of a watched lock. It then stores the value from the reply.
	lockWatch *LockWatch
	finished  bool // no longer in the session's list, see finish
	// cancelled is set after CLIENT UNBLOCK. If the lock was granted nevertheless, the executor releases it again. So
	// the client must not get a reply that says that it holds the lock.
	cancelled bool
	// unblockedWithError is set after CLIENT UNBLOCK with the option ERROR. The reply is then the error UNBLOCKED.
	unblockedWithError bool
	// answered is set when the executor has called done. submitted is set when Execute has returned. When both are set,
	// the request can be used for another command.
	answered, submitted bool
	receive             misfit.ReplyFunc // q.done, kept here because each use of q.done as a value allocates memory
}

// Pending has a session's pending commands on quorum keys. The zero value has none.
type Pending struct{ latest *request } // a linked list

// Any reports whether a command is pending.
func (p *Pending) Any() bool { return p.latest != nil }

// submit passes a call to the executor, and adds q to pending. s gets the reply with the number seq, perhaps before submit
// returns. The caller must not use q any more.
func (q *request) submit(s *session.Session, pending *Pending, executor session.Executor, call session.QuorumCall, seq uint64) {
	q.s, q.pending, q.seq = s, pending, seq
	if q.next = pending.latest; q.next != nil {
		q.next.prev = q
	}
	pending.latest = q
	cancel := executor.Execute(s.Loop.Events, call, q.receive)
	if q.submitted = true; q.answered {
		q.pool.put(q)
	} else if !q.finished {
		q.cancel = cancel
	}
}

// done is called by the executor with its reply.
func (q *request) done(reply []byte, err *misfit.Error) {
	q.finish()
	q.answered = true
	s := q.s
	if err != nil && err.Cause != misfit.None {
		report(s, Refusal{err.Error(), err.Cause, q.pattern, q.key}, misfit.Example{Command: q.name, Database: q.database, Error: err.Text})
	}
	if !s.Gone() {
		q.reply(reply)
	}
	if q.submitted { // otherwise, Execute has not returned yet, and submit still uses q
		q.pool.put(q)
	}
}

// reply sends the reply to the client.
func (q *request) reply(reply []byte) {
	s := q.s
	if q.lockWatch != nil {
		q.lockWatch.setValue(reply)
	}
	switch {
	case q.unblockedWithError:
		reply = replyUnblocked
	case q.cancelled && !isNotGranted(reply):
		reply = replyNotGranted
	case q.edit != nil:
		reply = q.edit(reply)
	}
	s.Reply(q.seq, reply, true)
}

// finish removes the request from the session's list of pending requests, unless this has already happened.
func (q *request) finish() {
	if q.finished {
		return
	}
	q.finished, q.cancel = true, nil
	if q.next != nil {
		q.next.prev = q.prev
	}
	if q.prev != nil {
		q.prev.next = q.next
	} else {
		q.pending.latest = q.next
	}
}

// Cancel cancels all pending commands on quorum keys, because the client has disconnected.
func (p *Pending) Cancel() {
	for q := p.latest; q != nil; q = p.latest {
		cancel := q.cancel
		q.finish()
		if cancel != nil {
			cancel()
		}
	}
}

// Unblock is called for a CLIENT UNBLOCK while the session has a pending command on quorum keys. Usually,
// the client waits for a lock, and Unblock cancels its request. It returns false if the request cannot be
// cancelled, or was already cancelled. reason is TIMEOUT or ERROR.
func (p *Pending) Unblock(reason string) bool {
	q := p.latest
	cancel := q.cancel
	if cancel == nil {
		return false
	}
	q.cancel, q.cancelled, q.unblockedWithError = nil, true, reason == "ERROR"
	cancel()
	return true
}

var (
	replyUnblocked = redcon.AppendError(nil, "UNBLOCKED client unblocked via CLIENT UNBLOCK")
	// replyNotGranted is the reply of RINGMAIN.LOCK if the lock was not granted. All its numbers are 0, because there
	// is no fencing number, and the remaining TTL of the current holder is not known.
	replyNotGranted = []byte("*3\r\n:0\r\n:0\r\n:0\r\n")
)

// isNotGranted reports whether the reply to RINGMAIN.LOCK says that the lock was not granted. The error NOQUORUM also
// counts as such a reply.
func isNotGranted(reply []byte) bool {
	_, rest, ok := resp.Array(reply)
	if !ok {
		return bytes.HasPrefix(reply, noQuorum)
	}
	first, _, err := resp.Element(rest)
	n, ok := resp.Integer(first)
	return err == nil && ok && n == 0
}

var noQuorum = []byte("-NOQUORUM ")

// Pool keeps requests for reuse.
type Pool struct {
	free      []*request
	positions []int // see Client.Match
}

const maxFree = 4096

// get returns an unused request, or a new one. Only its fields pool and receive are set, and key may have capacity.
func (p *Pool) get() *request {
	n := len(p.free)
	if n == 0 {
		q := &request{pool: p}
		q.receive = q.done
		return q
	}
	q := p.free[n-1]
	p.free = p.free[:n-1]
	return q
}

// put keeps a request that is no longer used, unless there are already enough.
func (p *Pool) put(q *request) {
	if len(p.free) < maxFree {
		*q = request{pool: p, receive: q.receive, key: q.key[:0]}
		p.free = append(p.free, q)
	}
}
