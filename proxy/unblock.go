package proxy

import (
	"github.com/tidwall/redcon"

	"ringmain/proxy/blocking"
	"ringmain/proxy/session"
	"ringmain/proxy/users"
)

// unblockClient executes CLIENT UNBLOCK. Every loop looks for the blocked client among its own clients. If the client's
// command waits on a server, Ringmain sends CLIENT UNBLOCK to this server. If the client waits for a lock, Ringmain
// cancels the request for the lock.
func (s *Session) unblockClient(args [][]byte) (done bool) {
	id, reason, text := blocking.ParseUnblock(args)
	if text != "" {
		s.Fail(text)
		return true
	}
	user, peers := s.User(), s.core.Peers.All()
	u := &unblockQuery{s: s, seq: s.OpenLocalSlot(), pending: len(peers)}
	for _, peer := range peers {
		if peer == s.Loop {
			unblockLocal(peer, id, user, reason, u.add)
			continue
		}
		asked := peer.Events.Post(func() {
			unblockLocal(peer, id, user, reason, func(n int64) { peer.RunOn(s.core.Events, func() { u.add(n) }) })
		})
		if !asked {
			u.add(0)
		}
	}
	return true
}

// unblockQuery collects the answers of all loops to a CLIENT UNBLOCK. It belongs to the loop of the client that has
// sent the CLIENT UNBLOCK, and only this loop uses it.
type unblockQuery struct {
	s       *Session
	seq     uint64
	pending int   // loops that have not answered
	found   int64 // the reply: 1 if a client was unblocked, otherwise 0
}

// add is called with the answer of each loop. n is the number of clients that the loop has unblocked, or
// session.CannotUnblock. After the last answer, add sends the reply.
func (u *unblockQuery) add(n int64) {
	u.found = max(u.found, n)
	if u.pending--; u.pending == 0 {
		u.s.Reply(u.seq, redcon.AppendInt(nil, u.found), true)
	}
}

// unblockLocal looks for the client with this id on a loop. If the client is in a blocking command, and is visible
// to the account in viewer, unblockLocal ends this command. It passes the number of unblocked clients, or
// session.CannotUnblock, to the function report.
func unblockLocal(l *session.Loop, id int64, viewer *users.User, reason string, report func(int64)) {
	for _, other := range l.Sessions() {
		if other.Client().ID == id && other.Blocked() && other.VisibleTo(viewer) {
			other.Handler().Unblock(reason, report)
			return
		}
	}
	report(0)
}

// Unblock implements session.Handler. The command can be waiting on servers, or for a lock.
func (s *Session) Unblock(reason string, report func(int64)) {
	if s.quorumRequests.Any() {
		n := int64(0)
		if s.quorumRequests.Unblock(reason) {
			n = 1
		}
		report(n)
		return
	}
	if s.call != nil {
		s.call.Unblock(reason, report)
		return
	}
	blocking.Unblock(s.Conns().Blocked(), reason, report)
}
