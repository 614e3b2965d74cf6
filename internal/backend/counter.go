package backend

import (
	"strconv"
	"time"

	"ringmain/resp"
)

// A barrier behind a write can also raise a counter in the data, so that the files of a node's servers show which has the most writes.
// Such a barrier is a transaction, which a server refuses as a whole if it takes no writes. A script costs the server several times as
// much, so it is only the second choice. Its message says whether the counter was raised.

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

// scriptTime is how long barriers are scripts after the server has refused one.
const scriptTime = time.Minute

// The parts of the transaction that never change.
var (
	beginRaise  = resp.AppendCommand(nil, "MULTI")
	selectFirst = resp.AppendCommand(nil, "SELECT", "0")
	endRaise    = resp.AppendCommand(nil, "EXEC")
)

// CountsWrites reports whether barriers raise a counter on the server.
func (s *Server) CountsWrites() bool { return s.gate != nil && s.gate.Counter != "" }

// mustRaise reports whether a barrier for the connection must raise the counter, because a write is pending. A blocking request that has
// taken nothing is none, so idle workers do not make the servers' files grow.
func (c *Conn) mustRaise(g *gate) bool {
	head := c.queue.head
	return g.Counter != "" && c.passage.afterWrites > head && !(c.passage.afterWrites == head+1 && c.queue.at(head).tookNothing)
}

// raise sends a barrier on via that raises the counter. isLate is set if an earlier one has had no echo.
func (g *gate) raise(via *Conn, message []byte, isLate bool) {
	// The refusal of an earlier transaction would wait behind the held reply. And EXEC would end the watches of a dedicated connection.
	if isLate || via.dedicated != nil || g.s.loop.Elapsed() < g.scriptsUntil {
		g.raiseByScript(via, message)
		return
	}
	via.sendInBarrier(beginRaise)
	if via.database != 0 {
		via.sendInBarrier(selectFirst)
	}
	g.buffer = appendWord(append(g.buffer[:0], "*2\r\n$4\r\nINCR\r\n"...), g.Counter)
	via.sendInBarrier(g.buffer)
	if via.database != 0 {
		g.buffer = resp.AppendCommand(g.buffer[:0], "SELECT", strconv.Itoa(via.database))
		via.sendInBarrier(g.buffer)
	}
	g.publish(via, append(message, counterRaised))
	via.sendInBarrier(endRaise)
}

func (g *gate) raiseByScript(via *Conn, message []byte) {
	args := []string{"EVAL", RaiseCounter, "1", g.Counter, g.channel, string(message)}
	if via.database != 0 {
		args = append(args, "0")
	}
	g.buffer = resp.AppendCommand(g.buffer[:0], args...)
	via.sendInBarrier(g.buffer)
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
			g.raise(via, appendPlace(nil, 0, 0), false)
		}
	})
}

// barrierRefused is called when the server has answered a command of a barrier with an error.
func (c *Conn) barrierRefused() {
	g, now := c.server.gate, c.server.loop.Elapsed()
	if g == nil || now < g.scriptsUntil {
		return
	}
	g.scriptsUntil = now + scriptTime
	if len(g.links) == 0 { // no held reply asks again
		g.raiseSoon()
	}
}
