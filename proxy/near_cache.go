package proxy

import (
	"bytes"

	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/near"
	"ringmain/resp"
	"ringmain/router"
)

// readNear executes a GET with the near cache. If the cache has the value, readNear answers from the cache. If another
// client's GET for the same key is pending, both clients get the reply to that GET. Otherwise, readNear reads the value
// from the server and stores it in the cache. If waits is set, the GET must be tried again later. If both results are
// false, the GET must be executed like any other command.
func (s *Session) readNear(p router.Place, cmd *command.Command, r *resp.Request, size int) (handled, waits bool) {
	c, key, protocol := s.core, r.Args[1], s.client.Protocol
	if s.client.Database != 0 || s.tx != nil || s.tracking != nil || !c.near.Caches(p.Server, key) {
		return false, false
	}
	behind := s.awaits(key) // an earlier command of the client on this key is perhaps pending, and must be executed before this GET
	if !behind {
		if reply := c.near.Get(p.Server, key, protocol); reply != nil {
			seq := s.openSlot(size)
			s.replies.at(seq).cached = true
			s.Reply(seq, reply, true)
			return true, false
		}
	}
	// If behind is set, the pending GET may have been sent before the client's earlier command. Then its reply can only be
	// used if the client's latest command is a GET that waits for the same reply.
	conn := s.sharedConn(p)
	if read := c.near.Pending(conn, key); read != nil && (!behind || read.Last(s, s.replies.tail-1)) {
		read.Add(s, s.openSlot(size))
		return true, false
	}
	if behind || conn.Refusal() != nil || c.heavy.Any() && c.heavy.Find(c.loop.Elapsed(), cmd.ID(), key) != 0 {
		return false, false
	}
	read := c.near.Read(p.Server, key, protocol)
	if read != nil && !s.admits(p, size) {
		return false, true
	}
	if read != nil {
		read.Send(conn, s, s.openSlot(size))
	}
	return read != nil, false
}

// awaits reports whether the client has a pending command that can use this key.
func (s *Session) awaits(key []byte) bool {
	q := &s.replies
	for seq := q.head; seq != q.tail; seq++ {
		if n := q.noteOf(seq); !q.at(seq).done && (n.size == noteSize || bytes.Contains(n.text[:n.size], key)) {
			return true
		}
	}
	return false
}

// beginWrite is called when the slot for the current command is opened, before the command is sent. If the command can
// change keys in the near cache, Ringmain does not cache these keys until the command's reply is complete.
func (s *Session) beginWrite(seq uint64) {
	cmd, cache := s.last, s.core.Near
	if cmd == nil {
		return
	}
	var w near.Write
	if cmd.ID() == execID && s.tx != nil {
		s.tx.EachServerCommand(func(cmd *command.Command, args [][]byte) { w.Add(cache, cmd, args) })
	} else if args := s.core.request.Args; len(args) < 3 || !s.callsWithoutKeys(cmd, args) { // a script that declares no keys cannot use any
		w.Add(cache, cmd, args)
	}
	if !w.Empty() {
		s.writes.Add(seq, w)
	}
}

// nearCaching is a loop's part of the near cache.
type nearCaching struct {
	near *near.Loop // nil if no pool has a near cache
	// formerNear has the counters of earlier near caches, see UseNear.
	formerNear metric.Near
}

// A reload can replace the near cache, in three steps: near.Cache.Retire ends the use of the earlier cache. Then UseNear makes
// each loop report its writes to the new one. Only when all loops do this, TrackNear begins to fill the new cache.

// UseNear replaces the near cache. If cache is nil, there is none any more. No value is cached before TrackNear is called.
func (c *Core) UseNear(cache *near.Cache) {
	cfg := *c.Config
	cfg.Near, c.Config = cache, &cfg
	if c.near != nil {
		former := c.near.Stats()
		c.formerNear.Add(&former)
		c.near.Close()
		c.near = nil
	}
	if cache != nil {
		c.near = cache.Join(c.loop)
	}
	for _, s := range c.sessions {
		s.renewWrites(cache)
	}
}

// TrackNear makes the servers report changed keys to the near cache, and thereby allows the cache to store values. Call it
// when all loops have called UseNear.
func (c *Core) TrackNear() {
	if c.near != nil {
		c.near.Open(c.Servers.Servers(), c.Log)
	}
}

// renewWrites reports the pending commands of the session to another near cache, and no longer to the earlier one.
func (s *Session) renewWrites(cache *near.Cache) {
	s.writes.EndAll()
	if cache == nil {
		return
	}
	for seq := s.replies.head; seq != s.replies.tail; seq++ {
		if !s.replies.at(seq).done {
			s.writes.Add(seq, cache.BegunBefore())
		}
	}
}

var getID = command.ByName([]byte("get")).ID()
