package backend

import (
	"bytes"
	"fmt"
	"strings"

	"ringmain/internal/metric"
	"ringmain/internal/servererr"
	"ringmain/resp"
)

// Limits for the input that waits for an echo, in bytes.
const (
	// heldReply is how much of a reply is held back. Of a longer one, all but the end is passed on as it arrives.
	heldReply = 64 << 10
	// heldEnd is this end. It is longer than any beginning of an echo, so no client gets a part of one.
	heldEnd = 128
	// maxHeld limits all that waits if the echo is not in its place. Above it, the connection is closed.
	maxHeld = 16 << 20
)

// inspection holds back the input of a connection from the first reply that a token covers, until the echo of this token or of a
// later one has arrived. The echo is searched as text, so it is also found within a truncated reply. Meanwhile, the inspection
// counts the replies. Offsets refer to the input that has not been passed on.
type inspection struct {
	active   bool
	searched int // no echo begins before this offset

	framer   resp.Framer
	framed   int    // how much of the input the framer has read
	between  bool   // a reply ends at framed
	position uint64 // of the request whose reply comes next
	tokens   int    // the number of tokens whose places were passed
	// replyEnd is the offset at which the replies for the oldest token end, or 0 if they are not complete.
	replyEnd int

	echoed    bool // the input ends with an echo, in the place of a token
	misplaced bool // the input cannot be the replies to the pending requests
	refused   bool // the place of an echo has what looks like the refusal of the token
	swallowed bool // a reply has the text of a refusal: it may be too short, and go on with the replies of others
	askedSure bool // sendSureToken was called
}

// mustInspect reports whether the input b belongs to an inspection. Pushes before a reply need none.
func (c *Conn) mustInspect(b []byte) bool {
	if c.inspection.active {
		return true
	}
	if c.state != ready || c.inReply || b[0] == '>' {
		return false
	}
	t := c.tokens.at(0)
	if c.queue.head < t.first {
		return false
	}
	complete, _ := isAcknowledgement(b)
	return c.queue.head == t.last || !complete
}

// isAcknowledgement reports whether b begins with the usual reply to MULTI or to a queued command, or may do so after more input.
// These replies are not held back, because EXEC can have a longer timeout. If one is missing or doubled, the count for EXEC is
// wrong.
func isAcknowledgement(b []byte) (complete, begun bool) {
	for _, usual := range [...]string{"+QUEUED\r\n", "+OK\r\n"} {
		n := min(len(b), len(usual))
		if string(b[:n]) == usual[:n] {
			return n == len(usual), true
		}
	}
	return false, false
}

// inspect is called with all input that has not been passed on. If it has no echo yet, inspect keeps it in c.held. Otherwise, it
// ends the requests before the echo, and returns the input after it.
func (c *Conn) inspect(b []byte) (rest []byte) {
	in := &c.inspection
	if !in.active {
		if _, begun := isAcknowledgement(b); begun && c.queue.head < c.tokens.at(0).last {
			c.hold(b)
			return nil
		}
		*in = inspection{active: true, position: c.queue.head}
	}
	unsearched := b[in.searched:]
	index, end, found := c.findEcho(b)
	if !found {
		c.awaitEcho(b, unsearched)
		return nil
	}
	if end == 0 { // the rest of the echo is under way
		c.hold(b)
		return nil
	}
	if c.server.gate != nil && c.holdsReplies(b, c.tokens.at(index).last) { // the gate has only seen the first reply
		return nil
	}
	if index > 0 {
		c.server.sureTokensUntil = c.server.loop.Elapsed() + sureTokensFor
	}
	c.countReplies(b[:end], true)
	in.active = false
	if in.echoed && in.tokens == index+1 {
		c.passOn(b[:end])
	} else {
		c.failInspected(index, b[:end])
	}
	return b[end:]
}

// findEcho looks for the first token in b, and returns its index in c.tokens. end is the offset after the line with the token,
// or 0 if this line is not complete.
func (c *Conn) findEcho(b []byte) (index, end int, found bool) {
	in := &c.inspection
	for {
		at := bytes.Index(b[in.searched:], tokenPrefix)
		if at < 0 {
			in.searched = max(in.searched, len(b)-len(tokenPrefix))
			return 0, 0, false
		}
		in.searched += at
		digits := in.searched + len(tokenPrefix)
		if len(b) < digits+tokenDigits {
			return 0, 0, false
		}
		if index, found = c.tokenWith(b[digits : digits+tokenDigits]); found {
			if line := bytes.Index(b[digits:], crlf); line >= 0 {
				end = digits + line + len(crlf)
			}
			return index, end, true
		}
		in.searched = digits // an earlier token, for example in the server's slow log
	}
}

// tokenWith returns the index of the token with these digits.
func (c *Conn) tokenWith(digits []byte) (index int, found bool) {
	var buffer [tokenDigits]byte
	for i := range c.tokens.len() {
		if bytes.EqualFold(c.tokens.at(i).appendDigits(buffer[:0]), digits) {
			return i, true
		}
	}
	return 0, false
}

// countReplies assigns the new replies in b to the pending requests and tokens. Set endsInEcho if the last line has a token.
func (c *Conn) countReplies(b []byte, endsInEcho bool) {
	in := &c.inspection
	for in.framed < len(b) && !in.misplaced {
		n, last, err := in.framer.Scan(b[in.framed:])
		if err != nil {
			in.misplaced = true
			return
		}
		in.framed += n
		in.between = last
		kind := in.framer.Kind()
		switch {
		case !last || kind == '>':
		case in.tokens < c.tokens.len() && in.position > c.tokens.at(in.tokens).last:
			in.tokens++
			switch {
			case endsInEcho && in.framed == len(b):
				in.echoed = true
			case (kind == '-' || kind == '+') && endsInRefusal(b[:in.framed]):
				in.refused = true
			default:
				in.misplaced = true
			}
		default:
			if in.position == c.tokens.at(0).last {
				in.replyEnd = in.framed
			}
			in.position++
			in.misplaced = in.position > c.queue.tail
		}
	}
}

// refusesEcho reports whether b begins with an error that a server sends instead of the echo of a PING.
func refusesEcho(b []byte) bool {
	kind := servererr.OfReply(b)
	return kind.IsNotReady() ||
		kind.Is(servererr.CannotSave, servererr.NeedsPassword, servererr.NoPermission, servererr.UnknownCommand, servererr.UnknownArgument)
}

// endsInRefusal reports whether the last line of b is the reply to a PING that is not echoed. Some proxies reply PONG to any PING.
func endsInRefusal(b []byte) bool {
	line := b[bytes.LastIndexByte(b[:len(b)-1], '\n')+1:]
	return refusesEcho(line) || bytes.HasPrefix(line, []byte("+PONG\r"))
}

// hasRefusal reports whether one of the errors of refusesEcho is anywhere in b.
func hasRefusal(b []byte) bool {
	for {
		at := bytes.IndexByte(b, '-')
		if at < 0 || at+1 == len(b) {
			return false
		}
		b = b[at:]
		if 'A' <= b[1] && b[1] <= 'Z' && refusesEcho(b) {
			return true
		}
		b = b[1:]
	}
}

// awaitEcho keeps the input b, which has no echo. If the server seems to have refused a token, only the echo of a later one can
// show whether the replies are in their places. unsearched is the end of b, which may have a new refusal.
func (c *Conn) awaitEcho(b, unsearched []byte) {
	in := &c.inspection
	c.countReplies(b, false)
	if in.refused {
		c.server.sureTokensUntil = c.server.loop.Elapsed() + sureTokensFor
	}
	switch kind := in.framer.Kind(); {
	case len(b) > maxHeld:
		in.swallowed = false // the text was part of a long value
	case in.between || kind == '-' || kind == '+': // these take no further lines
	case hasRefusal(unsearched):
		in.swallowed = true
	}
	if in.refused || in.misplaced || in.swallowed {
		if !in.askedSure {
			in.askedSure = true
			c.sendSureToken()
		}
	} else if len(b) > heldReply || c.inReply {
		b = c.passBeginning(b)
	}
	c.hold(b)
}

// passBeginning passes on the beginning of a long reply, and returns the rest. The reply stays incomplete.
func (c *Conn) passBeginning(b []byte) (rest []byte) {
	in := &c.inspection
	n := len(b) - heldEnd
	if in.replyEnd > 0 {
		n = min(n, in.replyEnd-1)
	}
	if n <= 0 {
		return b
	}
	in.searched -= n
	in.framed -= n
	in.replyEnd = max(0, in.replyEnd-n)
	c.passOn(b[:n])
	return b[n:]
}

// hold keeps input for the next call of Data. b may be a part of c.held.
func (c *Conn) hold(b []byte) {
	switch {
	case c.state != ready:
	case len(b) > maxHeld:
		c.logFault(0)
		c.abort("sent an invalid reply", fmt.Errorf("more than %d bytes without the expected echo", maxHeld))
	default:
		c.keep(b)
	}
}

// keep is hold without a limit.
func (c *Conn) keep(b []byte) {
	if cap(c.held) >= len(b) && &c.held[:1][0] == &b[0] {
		c.held = b // nothing was passed on
	} else {
		c.held = append(c.held, b...)
	}
}

// passOn passes on inspected input, without the replies to tokens.
func (c *Conn) passOn(b []byte) {
	for len(b) > 0 && c.state == ready {
		if c.inReply || b[0] == '>' || c.queue.head <= c.tokens.at(0).last {
			b = b[c.readPiece(b):]
			continue
		}
		n, _, _ := c.framer.Scan(b) // the inspection has found no error
		b = b[n:]
		c.tokens.dropOldest()
	}
}

// passLastReply is called when the connection has ended. Before a server closes a connection, it may explain why in a reply,
// and then reads no token any more. If the held input is just the complete reply, it cannot belong to anybody else.
func (c *Conn) passLastReply() {
	in, b := &c.inspection, c.held
	c.held = nil
	complete := len(b) > 0 && in.active && in.replyEnd > 0 && in.between && in.tokens == 0 && !in.misplaced
	if !complete || c.closeInfo.reason != reasonClosed {
		return
	}
	if passes, _ := c.passes(b, c.tokens.at(0).last); !passes {
		return
	}
	for b = b[:in.replyEnd]; len(b) > 0 && c.state == closing; {
		b = b[c.readPiece(b):]
	}
}

// failInspected ends the requests up to the token with this index, whose replies in b cannot be told apart. The server has
// executed them all, so there is nothing to fence, and the next reply is in its place again.
func (c *Conn) failInspected(index int, b []byte) {
	s := c.server
	reason := "did not answer " + c.tokens.at(0).command() + " with exactly one complete reply"
	errs := s.failures(reason)
	errs.notExecuted.Text = "ERR " + s.label(s.address) + " " + reason // another attempt would not help
	errs.notExecuted.Faulty = true
	errs.unknown.Faulty = true
	c.logFault(index)
	c.forgetPartialReply()

	last := c.tokens.at(index).last
	if c.losesState(last, b) {
		c.abort(reason, nil)
	}
	for range index + 1 {
		c.tokens.dropOldest()
	}
	for c.queue.head <= last && c.state != stopped {
		e := *c.queue.at(c.queue.head)
		c.endRequest(&e)
		if e.to != nil {
			c.countUnanswered(&e)
			e.to.Failed(e.seq, errs.errorFor(&e))
		}
	}
	if c.dedicated != nil {
		c.dedicated.closeIfDrained()
	}
}

// losesState reports whether the connection must be closed if the input b is discarded, with the requests up to the position last.
// That is so if a write depends on one of them, if b may have had a push, or if a client's state on the connection is in doubt.
func (c *Conn) losesState(last uint64, b []byte) bool {
	onlyEcho := bytes.Count(b, crlf) == 1 || b[0] == '$' && bytes.Count(b, crlf) == 2
	if !onlyEcho && (c.dedicated != nil || c.pubSub != nil) {
		return true
	}
	for p := c.queue.head; p <= last; p++ {
		if e := c.queue.at(p); e.required || c.dedicated != nil && !e.internal {
			return true
		}
	}
	return false
}

// command returns the names of the token's unusual commands.
func (t *token) command() string { return strings.ToUpper(string(t.names[:t.namesLen])) }

// logFault reports that the replies up to the token with this index are not in their places. It warns once for each command.
func (c *Conn) logFault(index int) {
	s := c.server
	command := c.tokens.at(0).command()
	s.stats.Errors[metric.ErrorProtocol]++
	s.opt.Log.Log(noContext, levelOf(s.opt.Facts.faultyCommands.isNew(command)),
		"server did not answer a command with exactly one complete reply: avoid the command, or upgrade the server",
		"pool", s.opt.Pool, "node", s.name, "address", s.address, "version", s.opt.Facts.Release(), "command", command,
		"failed", c.tokens.at(index).last+1-c.queue.head)
}
