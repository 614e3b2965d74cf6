package proxy

import (
	"ringmain/internal/command"
	"ringmain/proxy/fanout"
	"ringmain/proxy/local"
	"ringmain/proxy/multi"
	"ringmain/proxy/pubsub"
	"ringmain/proxy/session"
)

var (
	execID  = command.ByName([]byte("exec")).ID()
	resetID = command.ByName([]byte("reset")).ID()
)

// ServerSettings implements multi.Features.
func (s *Session) ServerSettings() *local.Settings { return s.core.settings.Current }

// AppendLocal implements multi.Features.
func (s *Session) AppendLocal(dst []byte, tx *multi.Transaction, q *multi.Queued) []byte {
	if q.Cmd.Policy == command.Transaction { // UNWATCH
		return append(dst, session.ReplyOK...)
	}
	call := &local.Call{Command: q.Cmd, Args: q.Args, Client: s.Client(), Session: s, Settings: tx.Settings}
	s.core.Local.Answer(call)
	s.EndsTurn = s.EndsTurn || call.Slow
	if call.SettingsChanged {
		s.core.RunOnAll((*session.Loop).WatchIdle)
	}
	return append(dst, call.Out...)
}

// Steps implements multi.Features.
func (s *Session) Steps(tx *multi.Transaction, cmd *command.Command, args [][]byte) fanout.Steps {
	switch cmd.Policy {
	case command.PoolInfo:
		return s.infoSteps(tx, args)
	case command.PoolPubSub:
		return pubsub.CountSteps(s.pubsub(), tx.Place, cmd, args)
	}
	return fanout.StepsOf(&s.Session, tx.Place, cmd, args)
}

// StepsSize implements multi.Features.
func (s *Session) StepsSize(cmd *command.Command, args [][]byte) int {
	if cmd.Policy == command.PoolPubSub {
		return len(args) * pubsub.CensusBytes
	}
	return fanout.MaxStepsSize
}
