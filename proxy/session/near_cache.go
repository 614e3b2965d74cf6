package session

import (
	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/near"
)

// Awaits reports whether the client has a pending command that can use this key.
func (s *Session) Awaits(key []byte) bool { return s.replies.awaits(key) }

// AnswerCached answers a request of size bytes with a reply from the near cache.
func (s *Session) AnswerCached(reply []byte, size int) {
	seq := s.OpenSlot(size)
	s.replies.at(seq).cached = true
	s.Reply(seq, reply, true)
}

// HeavyGet reports whether a GET of this key was heavy lately.
func (s *Session) HeavyGet(key []byte) bool {
	l := s.Loop
	return l.Heavy.Any() && l.Heavy.Find(l.Elapsed(), getID, key) != 0
}

// beginWrite is called when the slot for the current command is opened, before the command is sent. If the command can
// change keys in the near cache, Ringmain does not cache these keys until the command's reply is complete.
func (s *Session) beginWrite(seq uint64) {
	cmd, cache := s.Last, s.Loop.Near
	if cmd == nil {
		return
	}
	var w near.Write
	if cmd.ID() == execID && s.tx != nil {
		s.tx.EachServerCommand(func(cmd *command.Command, args [][]byte) { w.Add(cache, cmd, args) })
	} else if args := s.Loop.Request.Args; len(args) < 3 || !s.callsWithoutKeys(cmd, args) { // a script that declares no keys cannot use any
		w.Add(cache, cmd, args)
	}
	if !w.Empty() {
		s.writes.Add(seq, w)
	}
}

// nearCaching is a loop's part of the near cache.
type nearCaching struct {
	NearLoop *near.Loop // nil if no pool has a near cache
	// formerNear has the counters of earlier near caches, see UseNear.
	formerNear metric.Near
}

// A reload can replace the near cache, in three steps: near.Cache.Retire ends the use of the earlier cache. Then UseNear makes
// each loop report its writes to the new one. Only when all loops do this, TrackNear begins to fill the new cache.

// UseNear replaces the near cache. If cache is nil, there is none any more. No value is cached before TrackNear is called.
func (l *Loop) UseNear(cache *near.Cache) {
	cfg := *l.Config
	cfg.Near, l.Config = cache, &cfg
	if l.NearLoop != nil {
		former := l.NearLoop.Stats()
		l.formerNear.Add(&former)
		l.NearLoop.Close()
		l.NearLoop = nil
	}
	if cache != nil {
		l.NearLoop = cache.Join(l.Events)
	}
	for _, s := range l.sessions {
		s.writes.Renew(cache, s.replies.unfinished)
	}
}

// TrackNear makes the servers report changed keys to the near cache, and thereby allows the cache to store values. Call it
// when all loops have called UseNear.
func (l *Loop) TrackNear() {
	if l.NearLoop != nil {
		l.NearLoop.Open(l.Servers.Servers(), l.Log)
	}
}

var getID = command.ByName([]byte("get")).ID()
