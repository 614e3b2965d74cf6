package proxy

import (
	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/cluster"
	"ringmain/proxy/dedicated"
	"ringmain/proxy/fanout"
	"ringmain/proxy/local"
	"ringmain/proxy/multi"
	"ringmain/proxy/pubsub"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/proxy/tracking"
	"ringmain/proxy/wait"
	"ringmain/resp"
	"ringmain/router"
)

// execute executes a request. size is how many bytes of input the request takes. done is false if the request has to
// wait. In this case, nothing was sent or changed, and execute is called again with the same request when the session
// resumes. In this package, all methods that execute a command and return done follow this rule.
func (s *Session) execute(r *resp.Request, size int) (done bool) {
	// CLIENT REPLY SKIP applies to one command only. If this command has to wait, the SKIP must also apply to its next attempt.
	skip := s.client.ReplySkip
	s.noReply = s.client.ReplyOff || skip
	s.client.ReplySkip = false
	if s.core.Waits || s.outage != nil {
		done = s.patiently(r, func() bool { return s.dispatch(r, size) })
	} else {
		done = s.dispatch(r, size)
	}
	if !done {
		s.client.ReplySkip = skip
		return false
	}
	if s.tracking != nil {
		s.endCaching()
	}
	return true
}

// dispatch finds the command in the command table, and checks whether the client may use it. Then it executes the
// command, or answers with an error.
func (s *Session) dispatch(r *resp.Request, size int) (done bool) {
	if isHTTP(r) {
		s.core.logins.WrongProtocol(s.host())
		return true
	}
	cmd := command.Lookup(r.Args)
	s.last = cmd
	if cmd == nil {
		var handled, waits bool
		if cmd, handled, waits = s.unlisted(r.Args); handled || waits {
			return !waits
		}
		s.last = cmd
	}
	switch {
	case cmd == nil:
		s.tx.Abort()
		s.unknown(r.Args)
		return true
	case !cmd.ArityOK(len(r.Args)):
		s.tx.Abort()
		multi.Refuse(s.host(), cmd, resp.TextWrongArity(cmd.Name))
		return true
	case accessLevel(cmd.Access) > s.access && s.denied(cmd):
		s.tx.Abort()
		return true
	// fastPath was set by an earlier command, and is still valid: only commands that do not take this path can change
	// it.
	case s.fastPath && cmd.Policy == command.Forward && s.core.Peers.intercepting.Load() == 0 &&
		(s.core.QuorumKeys == nil || s.core.quorumKeysOf(cmd.FirstKey(r.Args)) == nil):
		return s.forward(cmd, r, size)
	}
	s.fastPath = cmd.Policy == command.Forward && s.tenant == nil && s.tx == nil && s.tracking == nil &&
		!s.monitoring && !s.client.Subscribed
	return s.dispatchSpecial(cmd, r, size)
}

// dispatchSpecial executes the commands that are not simply forwarded. If a client is in a special state, for example
// in a transaction, dispatchSpecial executes all its commands (see mode.fastPath).
func (s *Session) dispatchSpecial(cmd *command.Command, r *resp.Request, size int) (done bool) {
	s.currentEdit, s.guarded = nil, false
	if s.client.Subscribed {
		if text := pubsub.Refusal(&s.client, cmd); text != "" {
			multi.Refuse(s.host(), cmd, text)
			return true
		}
	}
	intercepted := s.core.Peers.intercepting.Load() != 0
	if intercepted {
		if handled, waits := s.intercept(cmd, r.Args); handled {
			return !waits
		}
	}
	if s.tenant != nil {
		grown, ok := s.asTenant(cmd, r)
		if !ok {
			return true
		}
		size += grown
	}
	if !s.core.settings.Ready(s.host(), cmd, r.Args) ||
		scripts.ByDigest(cmd) && !s.scriptReady(r.Args[1]) ||
		scripts.IsFunction(cmd) && !s.core.guards.LibrariesReady(s.host(), &s.function, &s.core.Peers.unchecked, cmd, r.Args) {
		return false
	}
	if s.core.settings.Current != nil && s.changesServers(cmd, r.Args) {
		return s.changeServers(cmd, r.Args)
	}
	if s.tx.Queues(cmd) {
		multi.Queue(s.host(), cmd, r)
		s.function = scripts.Call{}
		return true
	}
	if s.core.Servers.AnyMoving() {
		if held, done := s.waitsForSeal(cmd); held {
			return done
		}
	}
	if done = s.runCommand(cmd, r, size); done {
		s.function = scripts.Call{}
	}
	if intercepted && done {
		s.showMonitors(cmd, r.Args)
	}
	return done
}

// runCommand executes a command. The caller has checked that the client may use it. The Policy in the command table
// says how it is executed.
func (s *Session) runCommand(cmd *command.Command, r *resp.Request, size int) (done bool) {
	if s.core.QuorumKeys != nil && cmd.Policy != command.Transaction {
		if handled, waits := s.quorum().Execute(cmd, r, size, s.tx.WatchedLock()); handled {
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
		return s.sendWhole(s.anyPlace(), cmd, r, size)
	case command.Local:
		return s.answerLocally(cmd, r.Args)
	case command.Transaction:
		return multi.Execute(s.host(), cmd, r, size)
	case command.Tracking:
		return tracking.Execute(s.host(), r.Args, dedicated.ErrNoneFree)
	case command.Unblock:
		return s.unblockClient(r.Args)
	case command.WaitReplicas:
		return wait.Execute(s.host(), cmd, r, size)
	case command.Select:
		return s.selectDatabase(r.Args)
	case command.AllLoops:
		return s.runAllLoops(cmd, r.Args)
	case command.PoolScan:
		if snapshot := s.core.Servers.Snapshot(); snapshot.IsCluster(snapshot.AllPlaces(s.scope).First) {
			return cluster.Scan(s.host(), cmd, r, size)
		}
		return fanout.Scan(s.host(), cmd, r, size)
	case command.PoolInfo:
		return s.info(cmd, r, size)
	case command.ScriptLoad, command.ScriptExists, command.ScriptFlush, command.ScriptKill:
		return fanout.Script(s.host(), cmd, r, size)
	case command.Subscribe:
		return pubsub.Subscribe(s.host(), cmd, r)
	case command.Publish:
		return s.publish(cmd, r, size)
	case command.PoolPubSub:
		return pubsub.Count(s.host(), cmd, r, size)
	case command.PoolSum, command.PoolArrays, command.PoolOK, command.PoolSame, command.PoolRandom:
		if ok, done := cluster.KnowsAllNodes(s.host()); !ok {
			return done
		}
		return fanout.Execute(s.host(), cmd, r, size)
	case command.QuorumKeys:
		s.unsupported(s.quorum().OrdinaryKeyError(cmd, r.Args))
		return true
	default:
		s.unsupported(session.NotSupported(cmd, cmd.Reason))
		return true
	}
}

// unsupported answers a command with an error, although Redis would execute the command. The statistics count these
// errors separately.
func (s *Session) unsupported(text string) {
	s.answerWith(metric.ResultRefused, redcon.AppendError(s.scratch(), text))
}

// fail answers with an error. text begins with the error code, such as ERR.
func (s *Session) fail(text string) { s.answer(redcon.AppendError(s.scratch(), text)) }

// unknown answers a command that is neither in the command table nor known to the servers.
func (s *Session) unknown(args [][]byte) {
	if fromBrowser(args[0]) {
		s.core.logins.WrongProtocol(s.host())
		return
	}
	if container := command.Container(args[0]); container != nil && len(args) > 1 {
		s.answer(resp.AppendUnknownSubcommand(s.scratch(), container.Name, args[1]))
		return
	}
	s.answer(resp.AppendUnknownCommand(s.scratch(), args))
}

// forward sends a command with one key to the server of the key.
func (s *Session) forward(cmd *command.Command, r *resp.Request, size int) (done bool) {
	key := cmd.FirstKey(r.Args)
	if isReserved(key) {
		s.fail(errReserved)
		return true
	}
	place := s.place(key)
	if s.core.near != nil && cmd.ID() == getID && s.readsNear(place, key) {
		if handled, waits := s.core.near.Execute(s.host(), place, key, s.client.Protocol, size); handled || waits {
			return !waits
		}
	}
	return s.sendWhole(s.placeForRead(cmd, place, 1), cmd, r, size)
}

// sendWhole sends an unchanged request to one place.
func (s *Session) sendWhole(p router.Place, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if p.HashSlot != 0 {
		return s.sendToNode(p, s, cmd, r, size)
	}
	if !s.admits(p, size) {
		return false
	}
	s.rememberWrite(cmd, p)
	if p.Rerouted {
		return s.sendRerouted(p, cmd, r, size)
	}
	if s.core.heavy.Any() || size >= hugeRequest && len(cmd.FirstKey(r.Args)) > 0 {
		if sent, wait := s.sendHeavy(p, cmd, r, size); sent || wait {
			return sent
		}
	}
	if s.core.hedgers.Any() && s.tracking == nil {
		s.sendHedged(p, cmd, r, size)
		return true
	}
	s.transmit(s, s.connTo(p), cmd, r, size)
	return true
}

// transmit sends an unchanged request on a connection, and opens the slot for its reply. receiver gets the reply, and
// passes it on to the session.
func (s *Session) transmit(receiver backend.Receiver, conn *backend.Conn, cmd *command.Command, r *resp.Request, size int) {
	raw := s.rawRequest(r)
	if s.tracking != nil {
		s.tracking.SendCaching(conn)
	}
	conn.Send(receiver, s.openSlot(size), raw, cmd.MayWrite(), cmd.Slow)
}

// rawRequest returns the bytes of a request in the Redis protocol. These bytes are valid until the next call of
// scratch.
func (s *Session) rawRequest(r *resp.Request) []byte {
	if r.Raw != nil {
		return r.Raw
	}
	raw := resp.AppendCommand(s.scratch(), r.Args...)
	s.core.keepScratch(raw)
	return raw
}

// answerLocally executes a command that needs no server.
func (s *Session) answerLocally(cmd *command.Command, args [][]byte) (done bool) {
	if (local.ChangesProtocol(cmd) || s.changesTenant(cmd)) && !s.replies.empty() {
		// The command must wait until the pending replies are sent, because these need the current protocol and key_prefix.
		s.waits.add(forAllReplies)
		return false
	}
	if cmd.ID() == resetID {
		s.resetState()
	}
	protocol := s.client.Protocol
	call := &s.core.call
	*call = local.Call{Command: cmd, Args: args, Client: &s.client, Out: s.scratch(), Session: s.host(), Settings: s.core.settings.Current}
	s.core.Local.Answer(call)
	s.core.keepScratch(call.Out)
	s.applyCall(call)
	if s.client.Protocol != protocol {
		s.protocolChanged(call.Out)
	} else if len(call.Out) > 0 {
		s.answer(call.Out)
	}
	if call.Quit {
		s.end()
	}
	return true
}

// applyCall updates the session after package local has executed a command. It does not handle a change of the protocol,
// because answerLocally does this.
func (s *Session) applyCall(call *local.Call) {
	s.endsTurn = call.Slow
	if s.client.User != s.user {
		s.changeUser(s.client.User)
	}
	if call.WrongPassword {
		s.core.logins.WrongPassword(s.host())
	}
	if call.ForceReply {
		s.noReply = false
	}
	if call.SettingsChanged {
		s.core.runOnAll((*Core).watchIdle)
	}
}
