package voting

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"ringmain/internal/servererr"
	"ringmain/resp"
)

// call is the execution of a script on one server. It implements Receiver. Finished calls are reused.
type call struct {
	s       *server
	epoch   uint64 // server.epoch when the call began; if server.epoch is different now, the server was restarted
	script  *Script
	keys    []string
	args    []string
	done    func(Answer) // nil once it has been called
	timeout time.Duration
	timer   Timer
	sent    time.Duration // monotonic time at which the request was sent
	// sentText is set if Ringmain has sent the text of the script, and not only its digest.
	sentText bool
	// era is Set.era when the caller's operation began. repeats counts the requests that a changed server has refused.
	era     uint64
	repeats int
}

// Call implements Servers.
func (q *Set) Call(c Call, done func(Answer)) {
	s := q.servers[c.Server]
	switch {
	case !s.admit(c, done):
	case c.Script.Batch != nil && !c.IsLarge && q.AtEnd != nil:
		s.enqueue(c, done)
	default:
		q.call(s, c, done)
	}
}

// admit reports whether a call may be sent now. If not, it calls done.
func (s *server) admit(c Call, done func(Answer)) bool {
	why := s.whyRefused(c.Script.Kind, c.Keys, c.Era)
	if why == "" && s.calls+len(s.queued) >= maxCalls {
		why = "has too many pending requests"
	}
	if why != "" {
		done(Answer{Outcome: NotDone, Reason: why})
	}
	return why == ""
}

// whyRefused is whyBarred for one call. Releases may always be sent, because they grant nothing.
func (s *server) whyRefused(kind Kind, keys []string, era uint64) string {
	why := s.whyBarred(kind)
	switch {
	case why != "" || kind == Release || kind == Refill:
		return why
	case era != 0 && era != s.q.era:
		return serverReplaced
	case s.disputes(keys):
		return disputed
	}
	return ""
}

// call sends a script without checking whether the server may execute it.
func (q *Set) call(s *server, request Call, done func(Answer)) {
	var c *call
	if n := len(q.free); n > 0 {
		c = q.free[n-1]
		q.free = q.free[:n-1]
	} else {
		c = &call{}
	}
	*c = call{s: s, epoch: s.epoch, script: request.Script, keys: request.Keys, args: request.Args, done: done, timeout: q.Timeout,
		era: cmp.Or(request.Era, q.era)}
	s.calls++
	if request.Within > 0 && request.Within < q.Timeout { // otherwise, the Link ends the call after q.Timeout
		c.timeout = request.Within
		c.timer = q.Clock.After(request.Within, c.timeOut)
	}
	c.send()
}

// send sends only the digest of the script if the server has already loaded the script. Otherwise, it sends the whole
// text.
func (c *call) send() {
	s := c.s
	q := s.q
	b := q.out[:0]
	guardKeys, guardArgs := guardKeys[c.script.Kind], 3 // the arguments are the expected identity, hash of the settings and repairs
	if c.script.Kind == Refill {
		guardArgs = 0 // the only argument of this guard is the mark of the repair, and the caller has already added it
	}
	b = appendHeader(b, '*', 3+len(c.keys)+len(guardKeys)+len(c.args)+guardArgs)
	if c.sentText = !s.known[c.script]; c.sentText {
		b = appendBulk(appendBulk(b, "EVAL"), c.script.Text)
	} else {
		b = appendBulk(appendBulk(b, "EVALSHA"), c.script.SHA)
	}
	b = appendBulk(b, strconv.Itoa(len(c.keys)+len(guardKeys)))
	for _, k := range c.keys {
		b = appendBulk(b, k)
	}
	for _, k := range guardKeys {
		b = appendBulk(b, k)
	}
	for _, a := range c.args {
		b = appendBulk(b, a)
	}
	if guardArgs > 0 {
		b = appendBulk(appendBulk(appendBulk(b, s.expected), s.settings), s.repairs)
	}
	q.out = b
	c.sent = s.now()
	q.Link.Send(s.index, b, c)
}

func appendHeader(b []byte, kind byte, n int) []byte {
	return append(strconv.AppendInt(append(b, kind), int64(n), 10), "\r\n"...)
}

func appendBulk(b []byte, text string) []byte {
	return append(append(appendHeader(b, '$', len(text)), text...), "\r\n"...)
}

// timeOut is called when the time in Call.Within has passed. It passes the outcome Unknown to the caller. The server's
// reply may still arrive later.
func (c *call) timeOut() {
	c.timer = nil
	c.s.lastError = fmt.Sprintf("did not answer within %v", c.timeout)
	c.answer(Answer{Outcome: Unknown, Reason: c.s.lastError})
}

// answer passes the answer to the caller, unless the caller already has one.
func (c *call) answer(a Answer) {
	if done := c.done; done != nil {
		c.s.counts[a.Outcome]++
		c.done = nil
		done(a)
	}
}

// end passes the answer to the caller, unless the caller already has one, and frees the call for reuse.
func (c *call) end(a Answer) {
	s := c.s
	s.calls--
	now := s.now()
	s.lag.add(now, now-c.sent, s.q.Timeout, c.script == probe, a.Outcome == Done)
	if c.timer != nil {
		c.timer.Stop()
		c.timer = nil
	}
	c.answer(a)
	*c = call{}
	s.q.free = append(s.q.free, c)
}

// Failed implements Receiver.
func (c *call) Failed(sent bool, reason string) {
	c.s.lastError = reason
	outcome := NotDone
	if sent {
		outcome = Unknown
	}
	c.end(Answer{Outcome: outcome, Reason: reason})
}

// Replied implements Receiver.
func (c *call) Replied(reply []byte) {
	s := c.s
	if c.epoch != s.epoch {
		// The server's process has changed since the call began.
		c.end(Answer{Outcome: Unknown, Reason: restarted})
		return
	}
	if text, isError := resp.ErrorText(reply); isError {
		c.handleError(text)
		return
	}
	s.known[c.script], s.replyTime = true, s.now()-c.sent
	s.lastError = ""
	s.noteSuccess(c.script)
	list, ok := values(reply)
	if !ok || len(list) == 0 {
		c.end(Answer{Outcome: Unknown, Reason: unexpectedAnswer})
		return
	}
	c.evaluate(list)
}

// If Redis refuses a script with one of these error codes, the script has not written anything.
var notExecuted = []servererr.Kind{
	servererr.NoScript, servererr.Loading, servererr.Busy, servererr.PrimaryDown, servererr.ReadOnly,
	servererr.OutOfMemory, servererr.CannotSave, servererr.NoReplicas, servererr.NeedsPassword, servererr.ClusterDown,
}

// handleError handles an error reply to the script. If the server does not know the digest, handleError sends the call
// again with the text of the script. Otherwise, it ends the call.
func (c *call) handleError(text []byte) {
	s := c.s
	kind := servererr.KindOf(text)
	if kind == servererr.ReadOnly { // the server has become a replica
		defer s.examine()
	}
	if kind == servererr.NoScript {
		delete(s.known, c.script)
		if !c.sentText && c.mayRepeat() {
			c.send() // this time with the text
			return
		}
	}
	reason := fmt.Sprintf("refuses the script %s: %s", c.script.Name, text)
	if s.lastError != reason {
		s.q.Log.Debug("server of a quorum", "quorum", s.q.Name, "server", s.name, "what", reason)
	}
	s.lastError = reason
	s.noteRefusal(c.script, text)
	if kind.Is(notExecuted...) {
		c.end(Answer{Outcome: NotDone, Reason: reason})
		return
	}
	c.end(Answer{Outcome: Unknown, Reason: reason})
}

// mayRepeat reports whether a request that the server has not executed may be sent again, with what this proxy knows by now.
func (c *call) mayRepeat() bool {
	return c.done != nil && (c.script == probe && c.s.expected != "" || c.s.whyRefused(c.script.Kind, c.keys, c.era) == "")
}

// maxRepeats limits call.repeats.
const maxRepeats = 2

// followChange is called with what a guard has found instead of the expected values. It returns false unless the server has
// only been changed. The call is then repeated if that is allowed, so that clients do not notice the change.
func (c *call) followChange(values []Value) bool {
	s := c.s
	if len(values) != 5 || !s.follow(stored{values[0].Text, values[1].Text, values[2].Text, values[3].Text, values[4].Text}) {
		return false
	}
	if c.repeats++; c.repeats <= maxRepeats && c.mayRepeat() {
		c.send()
		return true
	}
	c.end(Answer{Outcome: NotDone, Reason: cmp.Or(s.whyRefused(c.script.Kind, c.keys, c.era), "has been changed meanwhile")})
	return true
}

// evaluate ends the call with the result of a script. The first values of the result come from the script's guard.
func (c *call) evaluate(list []Value) {
	s := c.s
	word, rest := list[0].Text, list[1:]
	seen := Value{} // the value that did not pass the guard's check
	if word != guardOK && len(rest) > 0 {
		seen, rest = rest[0], rest[1:]
	}
	if c.script.Kind == Vote {
		jumped, ok := c.readClock(rest)
		if !ok {
			c.end(Answer{Outcome: Unknown, Reason: unexpectedAnswer})
			return
		}
		if jumped {
			defer s.logState()
		}
		rest = rest[2:]
		s.beatsSinceVote = 0
		if word == guardOK && !c.voteCounts(jumped) {
			c.end(Answer{Outcome: Unknown, Reason: s.quarantineReason})
			return
		}
	}
	if word == guardOK {
		c.end(Answer{Outcome: Done, Values: rest})
		return
	}
	if !c.followChange(rest) {
		c.refusedByGuard(word, seen)
	}
}

// voteCounts reports whether the server's answer to a Vote script counts as a vote. It is only called if the guard has
// found no problem. jumped is true if the time in this answer shows that the server's clock has jumped.
func (c *call) voteCounts(jumped bool) bool {
	s := c.s
	s.storedQuarantineEnd = 0 // the guard has found no quarantine on the server
	// If the server is in quarantine, it may have lost locks. If a vote was in progress when the quarantine began, the
	// server may have voted after it lost these locks. So during a quarantine, no vote on a lock counts. A probe is not a
	// vote on a lock, so its answer counts unless this answer shows a jump of the clock.
	mayLackLocks := s.quarantineEnd > s.now()
	return !mayLackLocks || !jumped && c.script == probe
}

// refusedByGuard ends the call because the guard has refused to run the script. word is the guard's reason, and seen is the
// value that did not pass the check.
func (c *call) refusedByGuard(word string, seen Value) {
	s := c.s
	switch word {
	case guardIdentity:
		if seen.Text == s.expected && s.expected != "" { // since the call began, an examination has found the new identity
			c.end(Answer{Outcome: NotDone, Reason: "has a new identity"})
			return
		}
		why := "has a different identity than before"
		if seen.Text == "" {
			why = noIdentity
		}
		c.end(Answer{Outcome: NotDone, Reason: why})
		s.exclude(why, false)
	case guardSettings:
		c.end(Answer{Outcome: NotDone, Reason: otherSettings})
		s.exclude(otherSettings, true)
	case guardRepairs: // the server already has a problem, or followChange would have handled this
		c.end(Answer{Outcome: NotDone, Reason: s.whyBarred(Register)})
	case guardRepair:
		c.end(Answer{Outcome: NotDone, Reason: RepairLost})
	case guardQuarantine:
		s.storedQuarantineEnd = s.now() + max(time.Millisecond, time.Duration(seen.Int)*time.Millisecond)
		c.end(Answer{Outcome: NotDone, Reason: s.whyBarred(Vote)})
		s.logState()
	default:
		c.end(Answer{Outcome: Unknown, Reason: unexpectedAnswer})
	}
}

// readClock reads the server's time from the first two values of list, and checks whether the server's clock has jumped.
// If these values are not a valid time, ok is false.
func (c *call) readClock(list []Value) (jumped, ok bool) {
	if len(list) < 2 {
		return false, false
	}
	seconds, err := strconv.ParseInt(list[0].Text, 10, 64)
	micros, err2 := strconv.ParseInt(list[1].Text, 10, 64)
	if err != nil || err2 != nil || seconds < 0 || seconds > 1<<33 || micros < 0 || micros >= 1e6 {
		return false, false
	}
	at := time.Duration(seconds)*time.Second + time.Duration(micros)*time.Microsecond
	return c.s.checkClock(sample{server: at, sent: c.sent, received: c.s.now()}), true
}
