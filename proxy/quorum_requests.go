package proxy

import (
	"bytes"
	"strconv"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/proxy/scripts"
	"ringmain/resp"
)

// quorumRequest is a command on quorum keys that an executor executes for a session.
type quorumRequest struct {
	s          *Session
	seq        uint64 // the number of the reply slot
	cancel     func() // nil if the command cannot be cancelled, or was already cancelled
	prev, next *quorumRequest
	// edit turns the executor's reply into the reply for the client. If edit is nil, the client gets the executor's
	// reply.
	edit func(reply []byte) []byte
	// lockWatch is set if the command is a GET of a watched lock. It then stores the value from the reply.
	lockWatch *lockWatch
	finished  bool // no longer in the session's list, see finish
	// cancelled is set after CLIENT UNBLOCK. If the lock was granted nevertheless, the executor releases it again. So
	// the client must not get a reply that says that it holds the lock.
	cancelled bool
	// unblockedWithError is set after CLIENT UNBLOCK with the option ERROR. The reply is then the error UNBLOCKED.
	unblockedWithError bool
	// answered is set when the executor has called done. submitted is set when Execute has returned. When both are set,
	// the quorumRequest can be used for another command.
	answered, submitted bool
	receive             func(reply []byte) // q.done, kept here because each use of q.done as a value allocates memory
}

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
		text = s.unsupportedError(quorumKeys, cmd, own, " together with "+s.quotedKey(other), "such keys cannot be combined with others"+quorumKeys.allowedCommands())
	case s.client.Database != 0:
		text = s.unsupportedError(quorumKeys, cmd, own, "", "such keys exist in database 0 only, and the client has selected another one")
	case cmd.Flags&command.ReadOnly != 0 && s.mayCache(own):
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
	if cap(positions) <= keptOrder {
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

// allowedCommands returns text for the end of an error. It lists the commands that the keys support, or is "" if there
// is no such list.
func (c *QuorumKeys) allowedCommands() string {
	if c.Allows == "" {
		return ""
	}
	return "; they allow " + c.Allows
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

// mayCache reports whether the client may cache the value of a key if it reads the key now. Clients must not cache
// quorum keys, because Ringmain cannot tell them when these keys change.
func (s *Session) mayCache(key []byte) bool {
	t := s.client.Tracking
	switch {
	case t == nil:
		return false
	case t.OptIn:
		return t.Caching
	case t.OptOut:
		return !t.Caching
	case !t.Broadcast || len(t.Prefixes) == 0:
		return true
	}
	for _, prefix := range t.Prefixes {
		if bytes.HasPrefix(bytes.TrimPrefix(key, t.KeyPrefix), prefix) {
			return true
		}
	}
	return false
}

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
	q := s.core.quorumRequests.get()
	q.s, q.lockWatch = s, s.watchFor(cmd, r.Args)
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
func (s *Session) submitQuorum(q *quorumRequest, quorumKeys *QuorumKeys, call QuorumCall, size int, blocks bool) {
	q.seq = s.openSlot(size)
	s.replies.at(q.seq).ownError = true
	if q.next = s.quorumRequests; q.next != nil {
		q.next.prev = q
	}
	s.quorumRequests = q
	if blocks || quorumKeys.Kind == KindLock {
		s.suspend()
		s.inBlockingCommand = blocks
	}
	cancel := quorumKeys.Executor.Execute(s.core.loop, call, q.receive)
	if q.submitted = true; q.answered {
		s.core.quorumRequests.put(q)
	} else if !q.finished {
		q.cancel = cancel
	}
}

// done is called by the executor with its reply.
func (q *quorumRequest) done(reply []byte) {
	q.finish()
	q.answered = true
	s := q.s
	if !s.gone {
		q.reply(reply)
	}
	if q.submitted { // otherwise, Execute has not returned yet, and submitQuorum still uses q
		s.core.quorumRequests.put(q)
	}
}

// reply sends the reply to the client.
func (q *quorumRequest) reply(reply []byte) {
	s := q.s
	if q.lockWatch != nil {
		q.lockWatch.setValue(reply)
	}
	switch {
	case q.unblockedWithError:
		reply = replyUnblocked
	case q.cancelled && !isNotGranted(reply):
		reply = replyNotGranted
	case q.edit != nil:
		reply = q.edit(reply)
	}
	s.Reply(q.seq, reply, true)
}

// finish removes the request from the session's list of pending requests, unless this has already happened.
func (q *quorumRequest) finish() {
	if q.finished {
		return
	}
	q.finished, q.cancel = true, nil
	if q.next != nil {
		q.next.prev = q.prev
	}
	if q.prev != nil {
		q.prev.next = q.next
	} else {
		q.s.quorumRequests = q.next
	}
}

// cancelQuorumRequests cancels all pending commands on quorum keys, because the client has disconnected.
func (s *Session) cancelQuorumRequests() {
	for q := s.quorumRequests; q != nil; q = s.quorumRequests {
		cancel := q.cancel
		q.finish()
		if cancel != nil {
			cancel()
		}
	}
}

// unblockQuorumRequest is called for a CLIENT UNBLOCK while the session has a pending command on quorum keys. Usually,
// the client waits for a lock, and unblockQuorumRequest cancels its request. It returns false if the request cannot be
// cancelled, or was already cancelled. reason is TIMEOUT or ERROR.
func (s *Session) unblockQuorumRequest(reason string) bool {
	q := s.quorumRequests
	cancel := q.cancel
	if cancel == nil {
		return false
	}
	q.cancel, q.cancelled, q.unblockedWithError = nil, true, reason == "ERROR"
	cancel()
	return true
}

var (
	replyUnblocked = redcon.AppendError(nil, "UNBLOCKED client unblocked via CLIENT UNBLOCK")
	// replyNotGranted is the reply of RINGMAIN.LOCK if the lock was not granted. All its numbers are 0, because there
	// is no fencing number, and the remaining TTL of the current holder is not known.
	replyNotGranted = []byte("*3\r\n:0\r\n:0\r\n:0\r\n")
)

// isNotGranted reports whether the reply to RINGMAIN.LOCK says that the lock was not granted. The error NOQUORUM also
// counts as such a reply.
func isNotGranted(reply []byte) bool {
	_, rest, ok := resp.Array(reply)
	if !ok {
		return bytes.HasPrefix(reply, noQuorum)
	}
	first, _, err := resp.Element(rest)
	n, ok := resp.Integer(first)
	return err == nil && ok && n == 0
}

var noQuorum = []byte("-NOQUORUM ")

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

// quorumRequestPool keeps quorumRequests for reuse.
type quorumRequestPool struct{ free []*quorumRequest }

const maxFreeQuorumRequests = 4096

// get returns an unused quorumRequest, or a new one. Only its field receive is set.
func (p *quorumRequestPool) get() *quorumRequest {
	n := len(p.free)
	if n == 0 {
		q := &quorumRequest{}
		q.receive = q.done
		return q
	}
	q := p.free[n-1]
	p.free = p.free[:n-1]
	return q
}

// put keeps a quorumRequest that is no longer used, unless there are already enough.
func (p *quorumRequestPool) put(q *quorumRequest) {
	if len(p.free) < maxFreeQuorumRequests {
		*q = quorumRequest{receive: q.receive}
		p.free = append(p.free, q)
	}
}
