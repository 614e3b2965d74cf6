package session

import (
	"slices"
	"time"

	"ringmain/internal/command"
	"ringmain/internal/ioloop"
	"ringmain/internal/metric"
)

// The requests of a client that has left are executed, as on Redis. But if a silent or failed server has held them up, the client has
// probably given up, and is writing newer values on another connection. It has then *abandoned* the rest, which is dropped. See
// "Clients that leave" in proxy/DESIGN.md.

const (
	// HoldUp is how long a silent or failed server must hold a command before a client that leaves abandons the rest.
	HoldUp = 100 * time.Millisecond
	// holdUpInterval is the time between two calls of checkHoldUps.
	holdUpInterval = 10 * time.Millisecond
)

// ErrDropped is the error for a command that its client has abandoned.
const ErrDropped = "CLUSTERDOWN the command was dropped, because its connection was closed after a server had held up its commands"

// departure is what a session knows about its client's leaving.
type departure struct {
	left      bool // the client has closed at least its sending side, although input may still be unread
	deaf      bool // it has left, and reads no more
	heldUp    bool // a server has held a command for HoldUp, and commands from that time may still be waiting
	abandoned bool // left and heldUp were true together
	inVain    bool // since it has left, a command has waited until timeouts.wait
	watched   bool // the session is in Loop.holdUps

	triedLocks triedLocks
}

// PeerLeft implements ioloop.Client.
func (s *Session) PeerLeft(reads bool) {
	s.left, s.deaf = true, s.deaf || !reads
	s.forgetPastHoldUp()
	switch {
	case s.gone:
	case s.waits.has(inBlockingCommand):
		s.disconnectBlocked()
	case s.heldUp:
		s.abandon()
	case s.awaitsServer():
		s.watchHoldUp()
		s.Loop.checkHoldUpsAfter(0) // not at once: the reply may be among the events that the loop has yet to read
	}
	s.closeIfDone()
}

// forgetPastHoldUp is called before new input or a close is judged. It clears heldUp if all commands from that time have ended.
func (s *Session) forgetPastHoldUp() {
	s.heldUp = s.heldUp && (s.outage != nil || !s.replies.empty() || s.conn.Kept() > 0 || s.backlog != nil || s.waits.has(inputPaused))
}

// Abandoned reports whether each command must be passed to Drop.
func (s *Session) Abandoned() bool { return s.abandoned }

// abandon drops all commands that were not sent. Until its writes have ended, this process keeps others from overtaking them.
func (s *Session) abandon() {
	if s.abandoned || s.closing {
		return
	}
	s.abandoned, s.FastPath = true, false
	s.eachUnfinishedWrite(s.holdWrite)
	if s.Loop.Waits {
		s.beginRest()
	}
	if s.outage != nil {
		s.outage.reviewAfter(0)
	}
	if w := s.serverWait; w != nil && w.server != nil {
		s.Writable()
	}
}

// Drop answers an abandoned command with an error, unless it releases a lock or only concerns the connection. If it takes the command, done
// is as for Handler.Dispatch. args include the key_prefix.
func (s *Session) Drop(cmd *command.Command, args [][]byte) (takes, done bool) {
	switch id := cmd.ID(); {
	case id == execID && s.InMulti():
		releases := s.tx.Commands() > 0
		s.tx.EachServerCommand(func(cmd *command.Command, args [][]byte) { releases = releases && s.isRelease(cmd, args) })
		if releases && s.tx.MayWrite() {
			return false, false
		}
	case cmd.Policy == command.Local, cmd.Policy == command.Select, cmd.Policy == command.Transaction && id != watchID, s.isRelease(cmd, args):
		return false, false
	}
	if mayWrite[cmd.ID()] && s.awaitsRoomForDebts() {
		return true, false
	}
	if a := &s.Loop.attempt; a.s == s {
		a.dropped = true
	}
	s.handler.GiveUp(ErrDropped)
	return true, true
}

// failsForLeaver answers the current command with an error if its client has left, and a wait of that client has reached its limit. It
// reports whether it has. Ending the session would drop the releases of locks behind it.
func (s *Session) failsForLeaver(d *delay) bool {
	o := s.outage
	if !s.left || d.reason == "" || !s.inVain && (o == nil || o.since == 0 || s.Loop.Elapsed()-o.since < d.limit) {
		return false
	}
	s.inVain = true
	s.handler.GiveUp(d.reason)
	return true
}

// awaitsWrite reports whether a command that may change a pool lacks its reply. Closing the session could cancel it.
func (s *Session) awaitsWrite() bool {
	for seq := range s.replies.unfinished {
		if sl := s.replies.at(seq); sl.kept != nil && sl.kept.phase == stalled || !sl.ownError && mayWrite[sl.command] {
			return true
		}
	}
	return false
}

// mayWrite says by commandIndex whether a command can change data.
var mayWrite = func() []bool {
	list := make([]bool, command.Len()+1)
	for cmd := range command.All() {
		list[cmd.ID()] = cmd.MayWrite()
		for sub := range cmd.Subcommands() {
			list[sub.ID()] = sub.MayWrite()
		}
	}
	list[execID], list[command.Len()] = true, true
	return list
}()

// holdUps has the sessions of a loop that wait, and have further commands or have lost their clients. A timer examines them, so that
// commands pay nothing, and a stall of the loop itself is not blamed on a server.
type holdUps struct {
	sessions []*Session
	timer    ioloop.Timer
	due      time.Duration // of the timer, by the loop's Elapsed
	putOff   bool          // the latest check was put off after a stall
}

// awaitsServer reports whether a server can be what the session waits for.
func (s *Session) awaitsServer() bool {
	isRefused := s.serverWait != nil && s.serverWait.server != nil
	return (!s.replies.empty() || s.outage != nil || isRefused || s.memory.Starved()) && !s.waits.has(inBlockingCommand) && !s.gone
}

// watchHoldUp makes the loop examine the session for as long as it awaitsServer.
func (s *Session) watchHoldUp() {
	if !s.watched && !s.heldUp && s.awaitsServer() {
		s.watched = true
		s.Loop.holdUps.sessions = append(s.Loop.holdUps.sessions, s)
		s.Loop.checkHoldUpsAfter(holdUpInterval)
	}
}

// checkHoldUpsAfter schedules checkHoldUps, unless it is due earlier.
func (l *Loop) checkHoldUpsAfter(d time.Duration) {
	h, due := &l.holdUps, l.Elapsed()+d
	if h.timer != nil {
		if h.due <= due {
			return
		}
		h.timer.Stop()
	}
	h.timer, h.due = l.After(d, l.checkHoldUps), due
}

func (l *Loop) checkHoldUps() {
	h := &l.holdUps
	h.timer = nil
	// After a stall of the loop, old requests may only just have been sent.
	if h.putOff = l.Elapsed()-h.due > HoldUp/2 && !h.putOff; !h.putOff {
		var held []*Session
		silent := silentServers{loop: l}
		h.sessions = slices.DeleteFunc(h.sessions, func(s *Session) bool {
			if s.awaitsServer() && s.isHeldUp(&silent) {
				s.heldUp, held = true, append(held, s)
			}
			s.watched = s.awaitsServer() && !s.heldUp
			return !s.watched
		})
		for _, s := range held {
			if s.left && !s.gone {
				s.abandon()
			}
		}
	}
	if len(h.sessions) > 0 {
		l.checkHoldUpsAfter(holdUpInterval)
	}
}

// silentServers finds out once, and only if asked, which servers of a loop keep requests waiting for HoldUp.
type silentServers struct {
	loop    *Loop
	known   bool
	set     uint64 // see serverBit
	awaited uint64 // those that are down, and for which commands wait
}

// among reports whether one of the servers is silent.
func (q *silentServers) among(servers uint64) bool {
	if !q.known {
		q.known = true
		for number, server := range q.loop.Servers.Servers() {
			if server.KeepsWaiting(HoldUp) {
				q.set |= serverBit(int32(number))
			}
			if server.Name() != "" && server.Down() && !server.Stranded() {
				q.awaited |= serverBit(int32(number))
			}
		}
	}
	return q.set&servers != 0
}

// stall reports whether commands wait for one of the servers, because it is silent or has failed.
func (q *silentServers) stall(servers uint64) bool { return q.among(servers) || q.awaited&servers != 0 }

// stallPool is stall for the servers of a pool.
func (q *silentServers) stallPool(name string) bool {
	snapshot, servers := q.loop.Servers.Snapshot(), uint64(0)
	if pool, isThere := snapshot.ScopeOf(name); isThere {
		for all, i := snapshot.AllPlaces(pool), 0; i < all.Count; i++ {
			servers |= serverBit(all.Place(i).Server)
		}
	}
	return q.stall(servers)
}

// anyServer stands for the servers of a command if these are not known.
const anyServer = ^uint64(0)

// isHeldUp reports whether a silent or failed server has held a command for HoldUp. A quorum's round, a planned pause and a server that is
// merely distant do not count.
func (s *Session) isHeldUp(silent *silentServers) bool {
	before := s.Loop.Elapsed() - HoldUp
	if o := s.outage; o != nil && o.since != 0 && o.since <= before && (o.down || silent.among(o.needs)) {
		return true
	}
	if w := s.serverWait; w != nil && w.server != nil && w.since <= before {
		number := int32(slices.Index(s.Loop.Servers.Servers(), w.server))
		if w.server.Obstacle(w.cause) == metric.WaitPermit || number >= 0 && silent.among(serverBit(number)) {
			return true
		}
	}
	if s.memory.Starved() && s.Loop.ClientMemory.Throttled() && s.lastInput <= before && silent.stall(anyServer) {
		return true
	}
	for seq := range s.replies.unfinished {
		sl, servers := s.replies.at(seq), anyServer
		switch k := sl.kept; {
		case k != nil && k.since != 0 && k.since <= before && k.culprit != nil:
			return true
		case sl.startedAt > before, sl.local, sl.ownError:
			continue
		case k != nil:
			servers = k.servers
		case sl.brief.snapshot != nil:
			servers = sl.brief.servers
		}
		if silent.among(servers) {
			return true
		}
	}
	return false
}
