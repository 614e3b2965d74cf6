package proxy

import (
	"bytes"
	"strconv"

	"ringmain/internal/command"
	"ringmain/proxy/merge"
	"ringmain/proxy/quorumkeys"
	"ringmain/proxy/scripts"
	"ringmain/resp"
)

// quorumCommand executes a command if it has quorum keys. If it has none, handled is false, and the command must be
// executed like any other. If waits is set, the command must be tried again later.
func (s *Session) quorumCommand(cmd *command.Command, r *resp.Request, size int) (handled, waits bool) {
	quorumKeys, keys, text := s.quorumKeysFor(cmd, r.Args)
	switch {
	case cmd.ID() == watchID && s.inMulti(): // within MULTI, WATCH always fails: watchKeys returns the error
		return false, false
	case quorumKeys == nil && (cmd.ID() != watchID || s.lockWatch() == nil):
		return false, false
	case quorumKeys == nil: // a WATCH of ordinary keys, but the client already watches a lock
		text = errWatchMixed
	}
	switch {
	case text != "":
		s.unsupported(text)
	case cmd.ID() == watchID:
		s.watchLock(quorumKeys, r.Args)
	default:
		return true, !s.executeQuorum(quorumKeys, cmd, r, keys, size)
	}
	return true, false
}

// quorumKeysFor returns the pattern that the quorum keys of a request match. It returns nil if the request has no
// quorum keys, or if its keys cannot be found. positions has the positions of all keys, and is valid until the next
// call. If the command is not supported on these keys, text is the error. Otherwise, text is "".
func (s *Session) quorumKeysFor(cmd *command.Command, args [][]byte) (quorumKeys *QuorumKeys, positions []int, text string) {
	switch cmd.Policy {
	case command.Forward, command.SameServer, command.SumInts, command.MultiGet, command.MultiSet, command.Transaction, command.QuorumKeys:
	default:
		return nil, nil, ""
	}
	quorumKeys, positions, own, other := s.core.matchKeys(cmd, args)
	switch {
	case quorumKeys == nil:
		return nil, nil, ""
	case other != nil:
		text = s.unsupportedError(quorumKeys, cmd, own, " together with "+s.quotedKey(other), "such keys cannot be combined with others"+quorumKeys.AllowedCommands())
	case s.client.Database != 0:
		text = s.unsupportedError(quorumKeys, cmd, own, "", "such keys exist in database 0 only, and the client has selected another one")
	case cmd.Flags&command.ReadOnly != 0 && quorumkeys.MayCache(s.client.Tracking, own):
		text = s.unsupportedError(quorumKeys, cmd, own, "", "the client may cache the value (CLIENT TRACKING), and would not be told when it changes")
	}
	return quorumKeys, positions, text
}

// matchKeys looks for quorum keys in a request. own is the first of them, and pattern is the pattern that it matches.
// other is the first key that does not match this pattern, or nil. positions has the positions of all keys, and is
// valid until the next call. If the request has no quorum keys, or if its keys cannot be found, pattern is nil.
func (c *Core) matchKeys(cmd *command.Command, args [][]byte) (pattern *QuorumKeys, positions []int, own, other []byte) {
	positions = c.positions[:0]
	keys := cmd.KeyPositions(args)
	for i, ok := keys.Next(); ok; i, ok = keys.Next() {
		positions = append(positions, i)
		found := c.quorumKeysOf(args[i])
		if pattern == nil && found != nil {
			pattern, own = found, args[i]
		}
		if other == nil && (found == nil || found != pattern) {
			other = args[i]
		}
	}
	if cap(positions) <= merge.KeptOrder {
		c.positions = positions
	}
	if keys.Invalid() {
		return nil, nil, nil, nil
	}
	return pattern, positions, own, other
}

// unsupportedError returns the error for a command that is not supported on a quorum key. detail is text that follows
// the key, or "".
func (s *Session) unsupportedError(quorumKeys *QuorumKeys, cmd *command.Command, key []byte, detail, reason string) string {
	return "ERR command '" + cmd.Name + "' is not supported on the " + quorumKeys.Kind + " " + s.quotedKey(key) + " (" + quorumKeys.Name + ")" + detail + ": " + reason
}

// quotedKey returns a key in quotes, for an error. The result does not contain the account's key_prefix, and only has
// the beginning of a long key.
func (s *Session) quotedKey(key []byte) string {
	if s.tenant != nil {
		if own, ok := s.tenant.Key(key); ok {
			key = own
		}
	}
	return strconv.Quote(string(key[:min(len(key), maxQuotedKey)]))
}

// maxQuotedKey limits the length of keys in errors, in bytes.
const maxQuotedKey = 128

// executeQuorum executes a command whose keys all match the pattern quorumKeys. keys has the positions of these keys.
func (s *Session) executeQuorum(quorumKeys *QuorumKeys, cmd *command.Command, r *resp.Request, keys []int, size int) (done bool) {
	blocks := cmd.Blocks(r.Args)
	switch {
	case (blocks || quorumKeys.Kind == KindLock) && !s.caughtUp():
		return false
	case blocks && s.eof:
		s.disconnectBlocked()
		return true
	}
	q := s.core.quorumRequests.Get()
	q.LockWatch = s.watchFor(cmd, r.Args)
	s.submitQuorum(q, quorumKeys, s.quorumCall(cmd, r.Args, keys), size, blocks)
	return true
}

// quorumCall returns a command in the form that an Executor expects. keys has the positions of the keys in args.
func (s *Session) quorumCall(cmd *command.Command, args [][]byte, keys []int) QuorumCall {
	call := QuorumCall{Name: cmd.Name, Args: args, Keys: keys, Protocol: s.client.Protocol}
	if s.tenant != nil { // leave call.Text empty, because accounts with a key_prefix do not share scripts with others
		return call
	}
	switch cmd.ID() {
	case evalID, evalROID:
		s.core.scripts.Keep(args[1]) // for a later EVALSHA
	case evalshaID, evalshaROID:
		if d, ok := scripts.ParseDigest(args[1]); ok {
			if known := s.core.scripts.Find(d); known != nil {
				call.Text = []byte(known.Body)
			}
		}
	}
	return call
}

// submitQuorum passes a call to the executor. If the command is on a lock or can block, the session waits for its
// reply.
func (s *Session) submitQuorum(q *quorumkeys.Request, quorumKeys *QuorumKeys, call QuorumCall, size int, blocks bool) {
	seq := s.openSlot(size)
	s.replies.at(seq).ownError = true
	if blocks || quorumKeys.Kind == KindLock {
		s.suspend()
		s.waits.set(inBlockingCommand, blocks)
	}
	q.Submit(s.host(), &s.quorumRequests, quorumKeys.Executor, call, seq)
}

// errNotQuorumKeys returns the error for a command such as RINGMAIN.LOCK on an ordinary key.
func errNotQuorumKeys(cmd *command.Command, key string) string {
	return "ERR command '" + cmd.Name + "' is not supported on " + key + ": it matches no pattern of `locks` that is kept by a quorum"
}

// maxLockPattern limits the length of patterns in bytes, because matching a long pattern takes time.
const maxLockPattern = 1024

// listLocks executes RINGMAIN LOCKS.
func (s *Session) listLocks(args [][]byte) {
	var pattern []byte
	switch {
	case len(args) > 3:
		s.fail(resp.SubcommandSyntax("ringmain", args[1]))
		return
	case s.core.Locks == nil:
		s.fail("ERR no locks are configured (`locks`)")
		return
	case len(args) == 3 && len(args[2]) > maxLockPattern:
		s.fail("ERR the pattern is longer than " + strconv.Itoa(maxLockPattern) + " bytes")
		return
	case len(args) == 3:
		pattern = bytes.Clone(args[2])
	}
	seq := s.openLocalSlot()
	s.core.Locks.Locks(s.core.loop, pattern, s.client.Protocol, func(reply []byte) { s.Reply(seq, reply, true) })
}
