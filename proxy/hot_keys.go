package proxy

import (
	"ringmain/internal/command"
	"ringmain/internal/metric/hotkeys"
	"ringmain/proxy/observe"
)

// HotKeys returns a copy of the loop's counts for the keys with the most traffic. It is called on the loop.
func (c *Core) HotKeys(measures ...hotkeys.Measure) hotkeys.Counts {
	return c.hotKeys.Counts(c.loop.Elapsed(), measures...)
}

// chooseLongKey chooses one of the current command's keys at random. It is called if the request is too long for its
// note, and can return nil (see observe.HotKeys.Choose).
func (s *Session) chooseLongKey() *hotkeys.Choice {
	if s.manyKeys != nil {
		choice := s.manyKeys.Choice()
		return &choice
	}
	return s.core.hotKeys.Choose(s.last, s.core.request.Args)
}

var hotKeysID = command.ByName([]byte("ringmain|hotkeys")).ID()

// listHotKeys executes RINGMAIN HOTKEYS, which may have the argument BYTES.
func (s *Session) listHotKeys(args [][]byte) (done bool) {
	q, text := observe.ParseHotKeysQuery(args, s.tenant)
	if text != "" {
		s.fail(text)
		return true
	}
	return queryLoops(s, func(c *Core) hotkeys.Counts { return c.HotKeys(q.By) }, func(seq uint64, all []hotkeys.Counts, lost bool) {
		if lost {
			s.Reply(seq, []byte(errLoopQuery), true)
			return
		}
		s.Reply(seq, q.AppendReply(nil, s.client.Protocol, all), true)
	})
}
