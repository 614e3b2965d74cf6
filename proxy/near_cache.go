package proxy

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/near"
	"ringmain/resp"
	"ringmain/router"
)

// readsNear reports whether the client's GET of a key at p may use the near cache. Core.near must not be nil.
//
// Without a permit, other proxies may be writing the key at another place, of which its former server reports nothing.
func (s *Session) readsNear(p router.Place, key []byte) bool {
	return s.client.Database == 0 && s.tx == nil && s.tracking == nil && s.core.near.Caches(p.Server, key) &&
		s.core.Servers.Server(p.Server).HasPermit()
}

// OpenGet implements near.Session.
func (h *host) OpenGet(p router.Place, key []byte, size int) (backend.Receiver, uint64) {
	s := h.session()
	seq := s.openSlot(size)
	if p.HashSlot == 0 {
		return s, seq
	}
	return s.redirects().Follow(s, p, getCommand, resp.AppendCommand(s.scratch(), []byte("GET"), key)), seq
}

// Awaits implements near.Session.
func (h *host) Awaits(key []byte) bool { return h.replies.awaits(key) }

// AnswerCached implements near.Session.
func (h *host) AnswerCached(reply []byte, size int) {
	seq := h.OpenSlot(size)
	h.replies.at(seq).cached = true
	h.Reply(seq, reply, true)
}

// HeavyGet implements near.Session.
func (h *host) HeavyGet(key []byte) bool {
	c := h.core
	return c.heavy.Any() && c.heavy.Find(c.loop.Elapsed(), getID, key) != 0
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
		s.writes.Renew(cache, s.replies.unfinished)
	}
}

// TrackNear makes the servers report changed keys to the near cache, and thereby allows the cache to store values. Call it
// when all loops have called UseNear.
func (c *Core) TrackNear() {
	if c.near != nil {
		c.near.Open(c.Servers.Servers(), c.Log)
	}
}

var (
	getCommand = command.ByName([]byte("get"))
	getID      = getCommand.ID()
)
