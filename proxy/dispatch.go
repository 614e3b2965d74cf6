package proxy

import (
	"ringmain/internal/command"
	"ringmain/proxy/fanout"
	"ringmain/proxy/local"
	"ringmain/proxy/multi"
	"ringmain/proxy/pubsub"
	"ringmain/proxy/quorumkeys"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/proxy/tracking"
	"ringmain/proxy/wait"
	"ringmain/resp"
)

// Dispatch implements session.Handler. It finds the command in the command table, and checks whether the client may use it. Then
// it executes the command, or answers with an error.
func (s *Session) Dispatch(r *resp.Request, size int) (done bool) {
	if isHTTP(r) {
		s.core.Logins.WrongProtocol(&s.Session)
		return true
	}
	cmd := command.Lookup(r.Args)
	s.Last = cmd
	if cmd == nil {
		var handled, waits bool
		if cmd, handled, waits = s.unlisted(r.Args); handled || waits {
			return !waits
		}
		s.Last = cmd
	}
	switch {
	case cmd == nil:
		s.AbortTransaction()
		s.unknown(r.Args)
		return true
	case !cmd.ArityOK(len(r.Args)):
		s.AbortTransaction()
		multi.Refuse(s.multi(), cmd, resp.TextWrongArity(cmd.Name))
		return true
	case !s.Permits(cmd) && s.denied(cmd):
		s.AbortTransaction()
		return true
	// FastPath was set by an earlier command, and is still valid: only commands that do not take this path can change
	// it.
	case s.FastPath && cmd.Policy == command.Forward && !s.core.Peers.Intercepting() &&
		(s.core.QuorumKeys == nil || s.core.QuorumKeysOf(cmd.FirstKey(r.Args)) == nil):
		if quorumkeys.MayShowMisfit(cmd, r.Args) && s.Quorum().RefusesMisfit(cmd, r.Args) {
			return true
		}
		return s.forward(cmd, r, size)
	}
	s.FastPath = cmd.Policy == command.Forward && s.Tenant() == nil && s.Tx() == nil && s.Tracker() == nil &&
		!s.Monitoring() && !s.Client().Subscribed && !s.Abandoned()
	return s.dispatchSpecial(cmd, r, size)
}

// GiveUp implements session.Handler.
func (s *Session) GiveUp(text string) {
	s.function = scripts.Call{}
	multi.GiveUp(s.multi(), s.Last, text)
}

// dispatchSpecial executes the commands that are not simply forwarded. If a client is in a special state, for example
// in a transaction, dispatchSpecial executes all its commands (see Session.FastPath).
func (s *Session) dispatchSpecial(cmd *command.Command, r *resp.Request, size int) (done bool) {
	s.SetCurrentEdit(nil, false)
	s.Prepare(cmd)
	if s.Client().Subscribed {
		if text := pubsub.Refusal(s.Client(), cmd); text != "" {
			multi.Refuse(s.multi(), cmd, text)
			return true
		}
	}
	intercepted := s.core.Peers.Intercepting()
	if intercepted {
		if handled, waits := s.intercept(cmd, r.Args); handled {
			return !waits
		}
	}
	if s.Tenant() != nil {
		grown, ok := s.asTenant(cmd, r)
		if !ok {
			return true
		}
		size += grown
	}
	if s.Abandoned() && !s.tx().Queues(cmd) {
		if takes, done := s.Drop(cmd, r.Args); takes {
			return done
		}
	}
	if !s.core.settings.Ready(&s.Session, cmd, r.Args) ||
		scripts.ByDigest(cmd) && !s.scriptReady(cmd, r.Args) ||
		scripts.IsFunction(cmd) && !s.core.guards.LibrariesReady(&s.Session, &s.function, &s.core.Peers.Unchecked, cmd, r.Args) {
		return false
	}
	if s.core.settings.Current != nil && s.changesServers(cmd, r.Args) {
		return s.changeServers(cmd, r.Args)
	}
	if cmd.Policy == command.PoolOK || cmd.Policy == command.PoolSame {
		s.core.guards.NoteLibraries(cmd)
	}
	if cmd.Policy == command.ScriptLoad && s.withholds(cmd, r.Args[2]) {
		return true
	}
	if quorumkeys.MayShowMisfit(cmd, r.Args) && s.Quorum().RefusesMisfit(cmd, r.Args) {
		s.function = scripts.Call{}
		return true
	}
	if s.tx().Queues(cmd) {
		done = multi.Queue(s.multi(), cmd, r)
		s.function = scripts.Call{}
		if done && scripts.FlushesOrSwaps(cmd) && !s.tx().Aborted {
			s.logFlush(cmd.Name, "multi")
		}
		return done
	}
	if s.core.Servers.AnyBusy() && s.waitsAsBusy(cmd, r.Args) {
		return false
	}
	if s.core.Servers.AnyMoving() {
		if held, done := s.waitsForSeal(cmd, r.Args); held {
			return done
		}
	}
	if done = s.runCommand(cmd, r, size); done {
		s.function = scripts.Call{}
		if scripts.FlushesOrSwaps(cmd) {
			s.logFlush(cmd.Name, "")
		}
	}
	if intercepted && done {
		s.ShowMonitors(cmd, r.Args)
	}
	return done
}

// runCommand executes a command. The caller has checked that the client may use it. The Policy in the command table
// says how it is executed.
func (s *Session) runCommand(cmd *command.Command, r *resp.Request, size int) (done bool) {
	if s.core.QuorumKeys != nil && cmd.Policy != command.Transaction {
		if handled, waits := s.Quorum().Execute(cmd, r, size, s.tx().WatchedLock()); handled {
			return !waits
		}
	}
	switch cmd.Policy {
	case command.Forward:
		return s.forward(cmd, r, size)
	case command.SumInts, command.MultiGet, command.MultiSet:
		return s.split(cmd, r, size)
	case command.SameServer:
		return s.sameServer(cmd, r, size)
	case command.AnyServer:
		return s.sendWhole(s.AnyPlace(), cmd, r, size)
	case command.Local:
		return s.answerLocally(cmd, r.Args)
	case command.Transaction:
		return multi.Execute(s.multi(), cmd, r, size)
	case command.Tracking:
		return tracking.Execute(&s.Session, r.Args)
	case command.Unblock:
		return s.unblockClient(r.Args)
	case command.WaitReplicas:
		return wait.Execute(&s.Session, cmd, r, size)
	case command.Select:
		return s.selectDatabase(r.Args)
	case command.AllLoops:
		return s.runAllLoops(cmd, r.Args)
	case command.PoolScan:
		if snapshot := s.core.Servers.Snapshot(); snapshot.IsCluster(snapshot.AllPlaces(s.Scope()).First) {
			return s.Redirects().Scan(cmd, r, size)
		}
		return fanout.Scan(&s.Session, cmd, r, size)
	case command.PoolInfo:
		return s.info(cmd, r, size)
	case command.ScriptLoad, command.ScriptExists, command.ScriptFlush, command.ScriptKill:
		return fanout.Script(&s.Session, cmd, r, size)
	case command.Subscribe:
		return pubsub.Subscribe(s.pubsub(), cmd, r)
	case command.Publish:
		return s.publish(cmd, r, size)
	case command.PoolPubSub:
		return pubsub.Count(s.pubsub(), cmd, r, size)
	case command.PoolSum, command.PoolArrays, command.PoolOK, command.PoolSame, command.PoolRandom:
		if ok, done := s.Redirects().KnowsAllNodes(); !ok {
			return done
		}
		return fanout.Execute(&s.Session, cmd, r, size)
	case command.PoolSave:
		if ok, done := s.Redirects().KnowsAllNodes(); !ok {
			return done
		}
		return fanout.Save(&s.Session, cmd, r.Args)
	case command.OnlyServer:
		return s.sendToOnlyServer(cmd, r, size)
	case command.QuorumKeys:
		s.Quorum().Refuse(cmd, s.Quorum().OrdinaryKey(cmd, r.Args))
		return true
	default:
		if s.Client().DeniesCluster(cmd) {
			return s.answerLocally(cmd, r.Args)
		}
		s.Unsupported(session.NotSupported(cmd, cmd.Reason))
		return true
	}
}

// unknown answers a command that is neither in the command table nor known to the servers.
func (s *Session) unknown(args [][]byte) {
	if fromBrowser(args[0]) {
		s.core.Logins.WrongProtocol(&s.Session)
		return
	}
	if container := command.Container(args[0]); container != nil && len(args) > 1 {
		s.Answer(resp.AppendUnknownSubcommand(s.Scratch(), container.Name, args[1]))
		return
	}
	s.Answer(resp.AppendUnknownCommand(s.Scratch(), args))
}

// answerLocally executes a command that needs no server.
func (s *Session) answerLocally(cmd *command.Command, args [][]byte) (done bool) {
	if (local.ChangesProtocol(cmd) || s.changesTenant(cmd)) && !s.CaughtUp() {
		// The command must wait until the pending replies are sent, because these need the current protocol and key_prefix.
		return false
	}
	if cmd.ID() == resetID {
		s.resetState()
	}
	protocol := s.Client().Protocol
	call := &s.core.call
	*call = local.Call{Command: cmd, Args: args, Client: s.Client(), Out: s.Scratch(), Session: s, Settings: s.core.settings.Current}
	s.core.Local.Answer(call)
	s.core.KeepScratch(call.Out)
	s.applyCall(call)
	if s.Client().Protocol != protocol {
		s.protocolChanged(call.Out)
	} else if len(call.Out) > 0 {
		s.Answer(call.Out)
	}
	if call.Quit {
		s.End()
	}
	return true
}

// applyCall updates the session after package local has executed a command. It does not handle a change of the protocol,
// because answerLocally does this.
func (s *Session) applyCall(call *local.Call) {
	s.EndsTurn = call.Slow
	if s.Client().User != s.User() {
		s.changeUser(s.Client().User)
	}
	if call.LoggedIn {
		s.core.Logins.NoteLogin(&s.Session)
	}
	if call.WrongPassword {
		s.core.Logins.WrongPassword(&s.Session)
	}
	if call.ForceReply {
		s.NoReply = false
	}
	if call.SettingsChanged {
		s.core.RunOnAll((*session.Loop).WatchIdle)
	}
}
