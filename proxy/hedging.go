package proxy

import (
	"time"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/hedge"
	"ringmain/resp"
	"ringmain/router"
)

// hedging has the Hedgers of a loop. If the reply to a read is late, a Hedger also sends this read to a second server
// (see package hedge).
type hedging struct {
	hedgers     []*hedge.Hedger // one for each server in Config.Backends; nil if no pool has `hedge`
	hedgeCounts []metric.Hedges // one for each server in Config.Backends
}

// hedgePools creates a Hedger for each pool in Config.Hedges. If a pool already has a Hedger, it keeps this one, with
// the new settings.
func (c *Core) hedgePools() {
	before := map[string]*hedge.Hedger{}
	for i, h := range c.hedgers {
		if h != nil {
			before[c.Backends[i].Pool] = h
		}
	}
	c.hedgers = nil
	byPool := map[string]*hedge.Hedger{}
	for pool, settings := range c.Hedges {
		if c.hedgers == nil {
			c.hedgers = make([]*hedge.Hedger, len(c.Backends))
		}
		if missing := len(c.Backends) - len(c.hedgeCounts); missing > 0 {
			c.hedgeCounts = append(c.hedgeCounts, make([]metric.Hedges, missing)...)
		}
		if h := before[pool]; h != nil {
			h.Use(settings)
			byPool[pool] = h
			delete(before, pool)
		} else {
			byPool[pool] = hedge.New(c.loop, settings, c.hedgeCounts)
		}
	}
	for i := range c.hedgers {
		c.hedgers[i] = byPool[c.Backends[i].Pool]
	}
	for _, h := range before { // these pools no longer have `hedge`
		h.Stop()
	}
}

// grow makes room for more servers.
func (h *hedging) grow(added int) {
	if h.hedgers == nil {
		return // hedgePools makes enough room when a pool begins to hedge
	}
	h.hedgers = append(h.hedgers, make([]*hedge.Hedger, added)...)
	h.hedgeCounts = append(h.hedgeCounts, make([]metric.Hedges, added)...)
	for _, one := range h.hedgers {
		if one != nil {
			one.CountIn(h.hedgeCounts)
		}
	}
}

// hedgesOf returns the metrics about late reads of a server.
func (c *Core) hedgesOf(server int) (counts metric.Hedges) {
	if c.hedgers != nil && c.hedgers[server] != nil {
		counts = c.hedgeCounts[server]
		counts.On = true
	}
	return counts
}

// hedged is called before a request is sent to p, and returns the Receiver for the reply. Usually, it returns receiver
// itself. But if the request is a read that a second server can also answer, the result is a Receiver of package hedge.
// If the reply is late, this Receiver sends the read to the second server, too, and passes the first of the two replies
// on to receiver.
//
// seq is the sequence number for receiver, and keys is the number of keys in the request. Commands that can take long
// are never sent twice: if their reply is late, the reason is usually the command itself, so a second server would not
// be faster. Core.hedgers must not be nil.
func (s *Session) hedged(receiver backend.Receiver, seq uint64, p router.Place, cmd *command.Command, keys int, request []byte) backend.Receiver {
	h := s.core.hedgers[p.Server]
	if h == nil || len(request) > hedge.MaxRequest || cmd.Slow || !s.mayUseReplica(cmd, p, keys) {
		return receiver
	}
	return h.Begin((*lateReads)(s), receiver, hedge.Request{Server: p.Server, Scope: s.scope, Command: cmd, Seq: seq, Text: request})
}

// sendHedged sends an unchanged request on the shared connection to p, and opens the slot for its reply. If the request
// is a read and its reply is late, Ringmain also sends the read to a second server. Core.hedgers must not be nil, the
// client must not use CLIENT TRACKING, and p must not be in a Redis Cluster.
func (s *Session) sendHedged(p router.Place, cmd *command.Command, r *resp.Request, size int) {
	raw, seq := s.rawRequest(r), s.openSlot(size)
	s.sharedConn(p).Send(s.hedged(s, seq, p, cmd, 1, raw), seq, raw, cmd.MayWrite(), cmd.Slow)
}

// explainHedging adds a line to the explanation if Ringmain would also send the command to a second server when the
// reply is late. p is the place of the command's keys, and keys is their number.
func (x *explanation) explainHedging(p router.Place, keys int) {
	c := x.s.core
	if c.hedgers == nil || c.hedgers[p.Server] == nil || len(c.Servers.Readers(p.Server)) < 2 || x.cmd.Slow || !x.s.mayUseReplica(x.cmd, p, keys) {
		return
	}
	now := ""
	if after := c.hedgers[p.Server].After(); after > 0 {
		now = ", now after " + after.Round(10*time.Microsecond).String()
	}
	x.add("if the reply is late%s: another server with a copy gets the command, too, and the first reply counts", now)
}

// lateReads is a Session with the methods that package hedge calls. It implements hedge.Client.
type lateReads Session

// CountCopy implements hedge.Client.
func (l *lateReads) CountCopy(n int) { (*Session)(l).redirects().CountCopy(n) }

// SendAgain implements hedge.Client. It only sends the read to servers that may answer it (see Config.Readers).
func (l *lateReads) SendAgain(r *hedge.Request, second backend.Receiver) bool {
	s := (*Session)(l)
	args := command.ArgumentsOf(nil, r.Text)
	keys := r.Command.KeyPositions(args)
	first, ok := keys.Next()
	if !ok || s.gone {
		return false
	}
	home := s.core.Servers.Snapshot().Pick(r.Scope, args[first])
	p, conn := s.reader().Second(home, r, s.core.hedgers[r.Server].After())
	switch {
	case conn == nil:
		return false
	case p.HashSlot == 0:
	case s.core.Servers.IsReplica(p.Server):
		second = s.redirects().ReceiverAt(s.scope, p, second, r.Command, r.Text)
	default: // a primary of a Redis Cluster
		n := s.redirects().Follow(second, p, r.Command, r.Text)
		n.AnyOrder = true // reads that replicas may answer can be executed after later commands
		second = n
	}
	conn.Send(second, r.Seq, r.Text, false, false)
	return true
}
