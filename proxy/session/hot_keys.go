package session

import (
	"ringmain/internal/command"
	"ringmain/internal/metric/hotkeys"
	"ringmain/proxy/observe"
)

// HotKeys returns a copy of the loop's counts for the keys with the most traffic. It is called on the loop.
func (l *Loop) HotKeys(measures ...hotkeys.Measure) hotkeys.Counts {
	return l.hotKeys.Counts(l.Elapsed(), measures...)
}

// chooseLongKey chooses one of the current command's keys at random. It is called if the request is too long for its
// note, and can return nil (see observe.HotKeys.Choose).
func (s *Session) chooseLongKey() *hotkeys.Choice {
	if s.manyKeys != nil {
		choice := s.manyKeys.Choice()
		return &choice
	}
	return s.Loop.hotKeys.Choose(s.Last, s.Loop.Request.Args)
}

// ListHotKeys executes RINGMAIN HOTKEYS, which may have the argument BYTES.
func (s *Session) ListHotKeys(args [][]byte) (done bool) {
	q, text := observe.ParseHotKeysQuery(args, s.tenant)
	if text != "" {
		s.Fail(text)
		return true
	}
	return QueryLoops(s, func(l *Loop) hotkeys.Counts { return l.HotKeys(q.By) }, func(seq uint64, all []hotkeys.Counts, lost bool) {
		if lost {
			s.Reply(seq, []byte(ErrLoopQuery), true)
			return
		}
		s.Reply(seq, q.AppendReply(nil, s.client.Protocol, all), true)
	})
}

// SampleKey chooses a key of a transaction for the statistics of slot seq, see observe.HotKeys.ChooseQueued.
func (s *Session) SampleKey(seq uint64, cmd *command.Command, request []byte, commands int) {
	s.replies.at(seq).key = s.Loop.hotKeys.ChooseQueued(cmd, request, commands)
}
