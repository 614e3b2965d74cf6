package blocking

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/cluster"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// usable reports whether a command can be sent to p now.
func (c *Call) usable(p router.Place) bool {
	return !c.s.Servers().Server(p.Server).Held() && c.s.SharedConn(p).Refusal() == nil && writeRefusal(c.s, c.cmd, p) == nil
}

// writeRefusal returns the error for a command that may write at a node with too few copies, or nil. Only a new command gets it: one
// that is interrupted waits until the node has its copies again.
func writeRefusal(s *session.Session, cmd *command.Command, p router.Place) *backend.Failure {
	if !cmd.MayWrite() {
		return nil
	}
	return s.Servers().Server(p.Server).WriteRefusal()
}

// attempt sends the command to the present place of its keys, or waits until it can.
func (c *Call) attempt() {
	s := c.s
	c.stopWaiting()
	if s.Gone() {
		return // the session calls Cancel
	}
	args := c.args()
	home, refusal := placeIn(s, s.Servers().Snapshot(), c.cmd, args)
	if refusal != "" {
		c.hangUp("the keys of its blocking command have moved: " + refusal)
		return
	}
	c.home = home
	p := c.target()
	if !c.usable(p) || s.IsBusy(c.cmd, args) {
		c.await(p, obstacle{kind: held})
		return
	}
	if c.ends.unread {
		c.readEnds(p, args)
		return
	}
	c.conn, c.tracks = s.Conns().TryReserve(p)
	if c.conn == nil {
		c.await(p, obstacle{full, s.Servers().Server(p.Server).NoneFree()})
		return
	}
	if c.pausedAt != 0 {
		args = c.rest(c.pausedAt)
	}
	c.send(p, args, resp.AppendCommand(nil, args...))
}

// target returns the place for this attempt: the home of the keys, unless a node has just redirected the command with ASK.
func (c *Call) target() router.Place {
	p, snapshot, ask := c.home, c.s.Servers().Snapshot(), c.ask
	c.ask = "" // by the next attempt, it may be out of date
	c.redirected = c.redirected && p.HashSlot != 0 && snapshot.Has(c.origin)
	if ask == "" || p.HashSlot == 0 {
		return p
	}
	if node := snapshot.NodeAt(p.Server, ask); node >= 0 {
		p.Server = node
	}
	return p
}

// await is called if the command cannot be sent to p now. It tries again when the server's state changes, and also after a pause,
// because the keys can get another server. o is the obstacle unless the server refuses commands.
func (c *Call) await(p router.Place, o obstacle) {
	s := c.s
	server, now := s.Servers().Server(p.Server), s.Loop.Elapsed()
	var refusal *backend.Failure
	if !server.Held() {
		refusal = s.SharedConn(p).Refusal()
	}
	if refusal != nil && refusal.Lasting() {
		c.Failed(c.seq, s.SharedConn(p).Reject())
		return
	}
	switch {
	case server.Held():
	case server.MarkedDown() || writeRefusal(s, c.cmd, p) != nil:
		o = obstacle{kind: down}
	case refusal != nil:
		o = obstacleOf(refusal)
	}
	if c.givesUp(o, now) {
		if refusal != nil {
			s.SharedConn(p).Reject() // so that the metrics show the outage
		}
		return
	}
	c.pause(session.MaxPause)
	if !c.ended() {
		c.ticket = server.Wait(c)
	}
}

// Writable implements backend.Waiter. The next attempt begins later, because the loop may be in the middle of a change.
func (c *Call) Writable() {
	if !c.ended() {
		c.after(0)
	}
}

// follow is called when a node of a Redis Cluster has redirected the command.
func (c *Call) follow(f *backend.Failure) {
	s, r := c.s, f.Redirect
	if !c.redirected {
		c.redirected = true
		c.origin = c.home.Server
	}
	cluster.Learn(s.Servers(), c.home.Server, r)
	pause := session.MinPause
	if r.Kind == backend.Ask && s.Servers().Snapshot().NodeAt(c.home.Server, r.Address) >= 0 {
		c.ask = r.Address
		pause = 0
	}
	if c.accepted() {
		c.retry(obstacleOf(f), pause)
	} else {
		c.goOn(obstacleOf(f), pause) // the node has never waited for the command, so no ID has got a meaning yet
	}
}

// accepted reports whether the server had the latest attempt for a while.
func (c *Call) accepted() bool { return c.s.Loop.Elapsed()-c.sentAt > session.MaxPause }

// retry is called when a server has got an attempt, and has changed nothing.
func (c *Call) retry(o obstacle, pause time.Duration) {
	if c.ends.unknown && c.reason == "" {
		c.hangUp("its blocking command was interrupted, and would skip entries if it were sent again")
		return
	}
	c.goOn(o, pause)
}

// goOn begins another attempt after at least the given pause, which grows while attempts keep failing.
func (c *Call) goOn(o obstacle, pause time.Duration) {
	if c.accepted() {
		c.pausedSince = 0
	}
	switch {
	case c.reason != "":
		c.endAs(c.reason)
	case c.givesUp(o, c.pausedAt):
	case c.ask != "" || c.pausedSince == 0:
		c.pause(pause)
	default:
		waited := c.s.Loop.Elapsed() - c.pausedSince
		c.pause(min(max(pause, waited/4), session.MaxPause))
	}
}

// pause puts the next attempt off for d, or until the command's timeout ends.
func (c *Call) pause(d time.Duration) {
	now := c.s.Loop.Elapsed()
	c.pausedAt = now
	if c.pausedSince == 0 {
		c.pausedSince = now
	}
	if c.until > now {
		d = min(d, c.until-now)
	}
	// Ringmain cannot time out a module's command, so it must not wait for ever.
	limit := c.s.Options(c.home.Server).Slow
	if now-c.pausedSince >= limit && c.cmd.BlockPosition(c.args()) == 0 {
		c.hangUp("its blocking command has waited for a server for " + limit.String() + " (timeouts.slow)")
		return
	}
	c.after(d)
}

func (c *Call) after(d time.Duration) {
	if c.timer != nil {
		c.timer.Stop()
	}
	c.timer = c.s.Loop.After(d, c.attempt)
}

func (c *Call) stopWaiting() {
	if c.timer != nil {
		c.timer.Stop()
		c.timer = nil
	}
	c.ticket.Cancel()
}
