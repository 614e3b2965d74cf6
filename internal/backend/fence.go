package backend

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"ringmain/resp"
)

// Each Redis server has one Fence, but every event loop has its own Server for it, with its own connections. If one
// loop loses a connection, the Fence makes the other loops send the CLIENT KILL for this connection, too. Otherwise, a
// delayed write from the lost connection could overwrite a newer write from another loop. The zero value is ready to
// use. Any goroutine may use a Fence.
type Fence struct {
	mu      sync.Mutex
	servers []*Server
	overdue overdue
}

func (f *Fence) join(s *Server) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.servers = append(f.servers, s)
}

func (f *Fence) leave(s *Server) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.servers = slices.DeleteFunc(f.servers, func(other *Server) bool { return other == s })
}

// tellOthers passes the pending kill for a lost connection to the other loops. The clients of the lost connection get
// an error only after this. So when they send new commands, every loop has already received the pending kill. overdue
// is the number of overdue writes on the lost connection (see overdue.go). When all loops have received the pending
// kill, tellOthers subtracts this number from f.overdue.
func (f *Fence) tellOthers(k pendingKill, from *Server, overdue int32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var remaining atomic.Int32
	remaining.Store(int32(len(f.servers)) + 1) // plus one for the deferred call of done
	done := func() {
		if remaining.Add(-1) == 0 {
			f.overdue.writes.Add(-overdue)
		}
	}
	defer done()
	for _, s := range f.servers {
		if s == from {
			done()
		} else if !s.loop.Post(func() { s.shareKill(k); done() }) {
			s.opt.Log.Error("an event loop is too busy to fence a closed connection: a write "+
				"that was answered UNCERTAIN may be executed late", "pool", s.opt.Pool, "node", from.name)
			done()
		}
	}
}

// killable reports whether the fence works for the connection, as far as the server has shown.
func (c *Conn) killable() bool {
	return c.handshake.id != 0 && c.handshake.runID != "" && !c.server.refusesKill
}

// fenceOff is called when a connection was closed while requests of clients were pending on it. It tells all loops
// about the pending kill. overdue is the number of overdue writes among these requests.
func (s *Server) fenceOff(k pendingKill, overdue int32) {
	if k.id == 0 || k.runID == "" { // the server does not support the fence; the handshake has already logged this
		s.opt.Fence.overdue.writes.Add(-overdue)
		return
	}
	s.shareKill(k)
	s.opt.Fence.tellOthers(k, s, overdue)
}

// Several pools can use the same Redis server. Each pool then has its own Server and its own Fence for it. After a call of
// ShareKills, s passes each new pending kill on to those Servers in *all that lead to the same Redis server. They must belong
// to the same event loop as s.
func (s *Server) ShareKills(all *[]*Server) { s.neighbours = all }

// shareKill adds k to the pending kills of s, and of all other Servers of this event loop that lead to the same Redis server.
func (s *Server) shareKill(k pendingKill) {
	s.addPendingKill(k)
	if s.neighbours == nil {
		return
	}
	for _, other := range *s.neighbours {
		if other != s {
			other.inherit(k)
		}
	}
}

// inherit adds the pending kill k of another Server to s, unless the address and the run id show that it is for a different
// Redis server.
func (s *Server) inherit(k pendingKill) {
	process := s.opt.Facts.Process() // the run id, or "" if there was no connection yet
	concerns := k.address == s.address || process == k.runID || process == "" && s.address != ""
	if concerns && !slices.Contains(s.pendingKills, k) {
		s.pendingKills = slices.Delete(s.pendingKills, 0, max(0, len(s.pendingKills)-maxPendingKills))
		s.addPendingKill(k)
	}
}

// addPendingKill adds k to the list of pending kills. Later handshakes send the CLIENT KILL for each of them. On each
// connection that is already open, addPendingKill sends the CLIENT KILL itself, before any further request.
func (s *Server) addPendingKill(k pendingKill) {
	if s.closed {
		return
	}
	s.pendingKills = append(s.pendingKills, k)
	for _, c := range s.conns {
		if c.state == ready && c.handshake.runID == k.runID && c.handshake.id != k.id {
			c.send(&entry{to: &killReceiver{s: s, c: c, k: k}, internal: true}, killRequest(k))
		}
	}
	for _, d := range s.dedicated {
		d.addPendingKill(k)
	}
}

// adoptPendingKills copies the pending kills for the server process with this run id from all other Servers of this event loop.
// Without this, a server that joins a pool would not know the connections that other pools have lost before.
func (s *Server) adoptPendingKills(runID string) {
	if s.neighbours == nil {
		return
	}
	for _, other := range *s.neighbours {
		for _, k := range other.pendingKills {
			if other != s && k.runID == runID && !slices.Contains(s.pendingKills, k) {
				s.pendingKills = append(s.pendingKills, k)
			}
		}
	}
}

// killSteps returns handshake steps that send a CLIENT KILL for each pending kill. It only includes pending kills that
// belong to the server process at the other end of c. The list also has pending kills for processes that c does not
// reach. Most of these processes have ended. But sometimes, an address leads to another server for a while, and then back
// to the first one, which still needs its kills. So Ringmain keeps them all, up to maxPendingKills.
func (s *Server) killSteps(c *Conn) []step {
	if c.handshake.runID == "" {
		return nil
	}
	s.pendingKills = slices.Delete(s.pendingKills, 0, max(0, len(s.pendingKills)-maxPendingKills))
	var steps []step
	for _, k := range s.pendingKills {
		if k.runID != c.handshake.runID {
			continue
		}
		steps = append(steps, step{killArgs(k), func(reply []byte) error { return s.killReplied(k, reply) }})
	}
	return steps
}

func killArgs(k pendingKill) []string {
	return []string{"CLIENT", "KILL", "ID", strconv.FormatInt(k.id, 10)}
}

func killRequest(k pendingKill) []byte { return resp.AppendCommand(nil, killArgs(k)...) }

// killReplied handles the reply to the CLIENT KILL for k. Normally, the reply is the number of killed connections: 1,
// or 0 if the server had already closed the connection. In both cases, the kill is done. If the server does not permit
// CLIENT KILL, the kill counts as done, too, because a retry cannot help. After any other error, the kill stays
// pending.
func (s *Server) killReplied(k pendingKill, reply []byte) error {
	if _, ok := resp.Integer(reply); ok {
		s.removePendingKill(k)
		s.settle(k, true)
		return nil
	}
	if !resp.IsError(reply) || !permanentlyRefused(reply) {
		return fmt.Errorf("CLIENT KILL: %s", errorText(reply))
	}
	s.refusesKill = true
	s.opt.RefusesKill(s.name, s.address, errorText(reply))
	s.removePendingKill(k)
	s.settle(k, false)
	return nil
}

func (s *Server) removePendingKill(k pendingKill) {
	for i := range s.pendingKills {
		if s.pendingKills[i] == k {
			s.pendingKills = append(s.pendingKills[:i], s.pendingKills[i+1:]...)
			return
		}
	}
}

// killReceiver gets the reply to a CLIENT KILL that was sent outside a handshake. If the server returns a temporary error,
// Ringmain closes the connection on which the command was sent, and the next handshake sends the command again.
type killReceiver struct {
	s     *Server
	c     *Conn
	k     pendingKill
	reply []byte
}

// Reply implements Receiver.
func (r *killReceiver) Reply(_ uint64, b []byte, last bool) {
	if r.reply = append(r.reply, b...); !last {
		return
	}
	if err := r.s.killReplied(r.k, r.reply); err != nil {
		r.c.abort("did not kill a closed connection", err)
	}
}

// Failed implements Receiver. It does nothing: the kill stays pending, so the next handshake sends the CLIENT KILL again.
func (r *killReceiver) Failed(uint64, *Failure) {}
