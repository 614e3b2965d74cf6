package backend

import (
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

// mustRaise reports whether a barrier for the connection must raise the counter, because a write is pending.
func (c *Conn) mustRaise(g *gate) bool {
	return g.Counter != "" && c.passage.afterWrites > c.queue.head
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
	isError := position == c.queue.head && !c.inReply && b[0] == '-'
	return c.server.gate.Counter != "" && e.mayWrite && !e.keyless && !isError
}
