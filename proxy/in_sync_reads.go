package proxy

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/locate"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// On a node whose replication Ringmain runs, replicas in sync can answer reads. See "Reads from replicas" in DESIGN.md.

const (
	// maxInSyncRead is the size in bytes from which a request goes to the primary, so that it need not be copied.
	maxInSyncRead = 64 << 10
	maxFreeReads  = 1024
)

// readInSync sends an unchanged request to a replica in sync of the node at p. It returns false if the primary must get it.
func (s *Session) readInSync(p router.Place, cmd *command.Command, r *resp.Request, size int) (sent bool) {
	if len(s.core.Servers.Server(p.Server).Readers()) == 0 || s.RepeatsSuspect() || !s.BeginRead(cmd) || keysOf(cmd, r.Args) == 0 {
		return false
	}
	raw := s.RawRequest(r)
	read := s.inSyncRead(&s.Session, p, cmd, raw)
	if read == nil {
		return false
	}
	read.conn.Send(read, s.OpenSlot(size), raw, false, cmd.Slow)
	return true
}

// inSyncRead is a read that a replica in sync answers instead of the primary. If the replica fails, returns an error or is no longer
// trusted, the primary gets the read. It implements backend.Receiver and backend.Waiter.
type inSyncRead struct {
	s        *Session
	to       backend.Receiver
	seq      uint64 // for to; set when the replica has failed
	cmd      *command.Command
	text     []byte
	finder   locate.Finder // as it was when the read was sent
	protocol int
	// suspect is set if the read may be why the replica has failed, or has answered too late to be trusted. The primary then gets it as a
	// command that can take long. That would also excuse a primary that has fallen silent together with the replica, so it must first
	// answer a PING, which sets heard.
	suspect, heard bool
	wasLate        bool // the replica has taken session.SlowCommand or longer

	primary, replica *backend.Server
	conn             *backend.Conn // to the replica
	state            readState
	sent, since      time.Duration // when the replica got the read, and when it failed, by the loop's Elapsed
}

type readState uint8

const (
	atReplica  readState = iota
	discarding           // the replica's reply
	atPrimary            // or waiting for it
	pinging              // the primary, see inSyncRead.suspect
	passing              // the receiver has a part of the reply
)

var requestPing = resp.AppendCommand(nil, "PING")

// inSyncRead returns the Receiver for a read of keys at p, which the caller must send on its conn. It returns nil if the primary
// answers the read. BeginRead must have agreed. The request is copied.
func (s *Session) inSyncRead(to backend.Receiver, p router.Place, cmd *command.Command, request []byte) *inSyncRead {
	if len(request) >= maxInSyncRead {
		return nil
	}
	replica, conn := s.Reader().InSync(p, len(request))
	if replica == nil {
		return nil
	}
	r := s.core.inSyncReads.Get()
	*r = inSyncRead{
		s: s, to: to, cmd: cmd, text: append(r.text[:0], request...), finder: s.Finder(), protocol: s.Client().Protocol,
		primary: s.core.Servers.Server(p.Server), replica: replica, conn: conn, sent: s.core.Elapsed(),
	}
	s.CountCopy(len(request))
	s.CountReplicaReads(1)
	return r
}

// Reply implements backend.Receiver.
func (r *inSyncRead) Reply(seq uint64, b []byte, last bool) {
	if r.state == atReplica && (resp.IsError(b) || !r.isCurrent()) {
		r.state = discarding
		r.wasLate = r.isLate()
		r.suspect = session.MayKeepBusy(r.cmd) && r.wasLate
	}
	if r.state == discarding || r.state == pinging {
		if last {
			r.heard = r.state == pinging
			r.askPrimaryLater(seq)
		}
		return
	}
	to := r.to
	r.state = passing
	if last {
		r.release()
	}
	to.Reply(seq, b, last)
}

func (r *inSyncRead) isLate() bool { return r.s.core.Elapsed()-r.sent >= session.SlowCommand }

// isCurrent reports whether the replica's reply can be passed on. In another snapshot, the keys may have moved, and their leftovers
// may have been deleted.
func (r *inSyncRead) isCurrent() bool {
	return r.finder.Snapshot == r.s.core.Servers.Snapshot() && r.primary.Trusts(r.replica)
}

// Failed implements backend.Receiver.
func (r *inSyncRead) Failed(seq uint64, f *backend.Failure) {
	if r.state == atReplica || r.state == discarding {
		r.suspect, r.wasLate = session.MayKeepBusy(r.cmd), r.isLate()
		r.askPrimaryLater(seq)
		return
	}
	to := r.to
	r.release()
	to.Failed(seq, f)
}

func (r *inSyncRead) askPrimaryLater(seq uint64) {
	r.seq = seq
	r.state = atPrimary
	r.since = r.s.core.Elapsed()
	r.Writable()
}

// WaitsSince implements backend.TimedWaiter.
func (r *inSyncRead) WaitsSince() time.Duration { return r.since }

// Writable implements backend.Waiter. The read is sent later, because the loop may be in the middle of a change.
func (r *inSyncRead) Writable() { r.s.core.After(0, r.askPrimary) }

// errReadMoved is the error for a read whose keys no single server has any more.
var errReadMoved = &backend.Failure{Reason: "keys have moved", Text: "CLUSTERDOWN the keys have moved during the read: try again"}

// askPrimary sends the read to the present place of its keys. The client's later writes are still waiting for it.
func (r *inSyncRead) askPrimary() {
	s := r.s
	if s.Gone() {
		r.Failed(r.seq, errReadMoved)
		return
	}
	var keys locate.Keys
	r.finder.Snapshot = s.core.Servers.Snapshot()
	r.finder.Scope = s.Scope()
	r.finder.Find(&keys, r.cmd, command.ArgumentsOf(nil, r.text))
	p := keys.Place
	if !keys.Found || keys.Text != "" || p.HashSlot != 0 || p.Rerouted {
		r.Failed(r.seq, errReadMoved)
		return
	}
	server := s.core.Servers.Server(p.Server)
	if !server.Admits(len(r.text)) {
		server.Wait(r)
		return
	}
	conn := server.Conn(r.protocol, int(p.Database)+r.finder.Database)
	if r.suspect && !r.heard {
		r.state = pinging
		conn.Send(r, r.seq, requestPing, false, false)
		return
	}
	if r.suspect && r.to == backend.Receiver(&s.Session) && r.wasLate {
		s.RepeatSuspect(r.seq)
	}
	conn.Send(r, r.seq, r.text, false, r.cmd.Slow || r.suspect)
}

// release ends the read, which must not be used any more.
func (r *inSyncRead) release() {
	s := r.s
	s.CountCopy(-len(r.text))
	s.CountReplicaReads(-1)
	if cap(r.text) <= session.KeptRequest {
		*r = inSyncRead{text: r.text}
		s.core.inSyncReads.Put(r, maxFreeReads)
	}
}
