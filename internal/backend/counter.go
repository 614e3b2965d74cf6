package backend

import (
	"bytes"
	"crypto/sha1"
	"encoding/hex"
)

// A barrier behind a write can also raise a counter in the data, so that the files of a node's servers show which has the most writes.
// Such a barrier is a script, whose message says whether the counter was raised.

// RaiseCounter is that script. KEYS[1] is the counter, ARGV[1] the channel, and ARGV[2] the message. ARGV[3] is present unless the
// connection uses database 0. A full server refuses INCR, unless the script has already called a writing command, such as a PERSIST that
// changes nothing. The flag allow-oom would do, too, but a server that cannot save would then refuse the whole script.
const RaiseCounter = `if ARGV[3] then redis.call('SELECT', 0) end
local raised = type(redis.pcall('INCR', KEYS[1])) == 'number'
if not raised then
  redis.pcall('PERSIST', KEYS[1])
  raised = type(redis.pcall('INCR', KEYS[1])) == 'number'
end
return redis.call('SPUBLISH', ARGV[1], ARGV[2] .. (raised and '+' or '-'))`

// The last byte of the message from RaiseCounter.
const counterRaised, counterRefused = '+', '-'

// reasonUncounted is the reason that errors give when a write was executed, but the counter could not be raised behind it.
const reasonUncounted = "has refused to count a write, perhaps because it cannot save"

var raiseDigest = func() string {
	sum := sha1.Sum([]byte(RaiseCounter))
	return hex.EncodeToString(sum[:])
}()

// CountsWrites reports whether barriers raise a counter on the server.
func (s *Server) CountsWrites() bool { return s.gate != nil && s.gate.Counter != "" }

// mustRaise reports whether a barrier for the connection must raise the counter, because a write is pending. A blocking request that has
// taken nothing is none, so idle workers do not make the servers' files grow.
func (c *Conn) mustRaise(g *gate) bool {
	head := c.queue.head
	return g.Counter != "" && c.passage.afterWrites > head && !(c.passage.afterWrites == head+1 && c.queue.at(head).tookNothing)
}

// appendRaise appends a barrier with a message that raises the counter, to be sent on via.
func (g *gate) appendRaise(b []byte, via *Conn, message []byte) []byte {
	if via.database == 0 {
		b = append(b, "*6\r\n"...)
	} else {
		b = append(b, "*7\r\n"...)
	}
	if via.passage.hasScript {
		b = appendWord(appendWord(b, "EVALSHA"), raiseDigest)
	} else {
		b = appendWord(appendWord(b, "EVAL"), RaiseCounter)
	}
	via.passage.hasScript = true
	b = appendWord(appendWord(b, "1"), g.Counter)
	b = appendWord(appendWord(b, g.channel), message)
	if via.database != 0 {
		b = appendWord(b, "0")
	}
	return b
}

// needsRaise reports whether the reply to the request at a position waits until the counter has been raised. b is as for Conn.passes.
// An error acknowledges nothing, so clients get the MISCONF of a server that cannot save.
func (c *Conn) needsRaise(position uint64, b []byte) bool {
	e := c.queue.at(position)
	if c.server.gate.Counter == "" || !e.mayWrite || e.keyless || e.tookNothing {
		return false
	}
	first := c.queue.head
	for first < position && c.queue.at(first).queued { // the refusal of one of these aborts the transaction
		first++
	}
	return b[0] != '-' || c.inReply || first != position
}

// raiseSoon raises the counter at the end of the iteration, for writes that no replica had to echo, and that no barrier has followed.
func (g *gate) raiseSoon() {
	if g.owesRaise {
		return
	}
	g.owesRaise = true
	g.s.loop.AtEnd(func() {
		g.owesRaise = false
		if g.s.gate != g || g.Counter == "" {
			return
		}
		if via := g.s.Conn(2, 0); via.state == ready && !via.transaction.open {
			g.publish(via, 0, 0, true)
		}
	})
}

// barrierRefused is called with the beginning of the error with which the server has answered a barrier.
func (c *Conn) barrierRefused(b []byte) {
	c.passage.hasScript = false
	if g := c.server.gate; g != nil && len(g.links) == 0 && bytes.HasPrefix(b, []byte("-NOSCRIPT")) {
		g.raiseSoon()
	}
}
