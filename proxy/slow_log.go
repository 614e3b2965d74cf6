package proxy

import (
	"bytes"
	"strconv"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/local"
	"ringmain/proxy/traces"
	"ringmain/resp"
)

// note is the beginning of a request. Ringmain keeps it until the reply is complete, for the slow log, traces and the
// keys with the most traffic.
type note struct {
	size uint8
	text [noteSize]byte
}

// noteSize is the maximum number of bytes in a note. Most requests are not longer. A note fills two cache lines, and
// for a short request, only the first one is used.
const noteSize = 127

// keep stores the beginning of a request.
func (n *note) keep(raw []byte) { n.size = uint8(copy(n.text[:], raw)) }

// requestText returns the current request, or at least its beginning, in the form that clients send.
func (c *Core) requestText() []byte {
	if c.request.Raw != nil {
		return c.request.Raw
	}
	c.noteBuffer = appendRequestStart(c.noteBuffer[:0], c.request.Args)
	return c.noteBuffer
}

// appendRequestStart appends the beginning of a request, at least as much as fits into a note.
func appendRequestStart(dst []byte, args [][]byte) []byte {
	dst = redcon.AppendArray(dst, len(args))
	for i := 0; i < len(args) && len(dst) < noteSize; i++ {
		dst = append(strconv.AppendInt(append(dst, '$'), int64(len(args[i])), 10), "\r\n"...)
		dst = append(append(dst, args[i][:min(len(args[i]), noteSize)]...), "\r\n"...)
	}
	return dst
}

// delays returns what has delayed the reply in a slot: the time at the server, and earlier replies that the client has
// not read yet. It must be called as soon as the last piece of this reply has arrived.
func (s *Session) delays(sl *slot) local.Delays {
	d := local.Delays{Unread: max(0, s.conn.Buffered()-sl.received)}
	if latest := s.core.Servers.Latest(); !sl.local && !sl.cached && latest.Server != nil && latest.Sent >= sl.startedAt {
		d.Server, d.Queued, d.Served = latest.Server.Name(), latest.Begun-latest.Sent, latest.Ended-latest.Begun
	}
	return d
}

// outcome describes a reply whose last piece has just arrived.
type outcome struct {
	took   time.Duration // how long the command took
	delays local.Delays
	failed bool
	err    []byte // the first word of an error reply, or nil if it is not known
}

// outcomeOf returns the outcome for the reply in a slot.
func (s *Session) outcomeOf(sl *slot, took time.Duration) outcome {
	o := outcome{took: took, delays: s.delays(sl), failed: sl.result != metric.ResultOK}
	// Error replies nearly always arrive in one piece. So if the latest error has the same size as the reply in this
	// slot, the two are the same reply.
	if o.failed && s.core.latestErrorSize == sl.received {
		o.err = s.core.latestError
	}
	return o
}

// tracing is the state that a loop needs for traces.
type tracing struct {
	samples traces.Sampler
	// latestError is the first word of the latest error reply, and latestErrorSize is the size of the first piece of this
	// reply in bytes. Both are only recorded if Config.Traces is set.
	latestError     []byte
	latestErrorSize int
}

// record is called when the reply to a command is complete. It can add the command to the slow log and to the traces,
// but not if the command can block: such a command waits, but is not slow. slow is set if the command took long enough
// for the slow log. sample is set if the Sampler has chosen the command for the traces.
func (s *Session) record(n *note, o outcome, slow, sample bool) {
	var a noteArgs
	n.read(&a)
	cmd := command.Lookup(a.args)
	if cmd == nil || !cmd.ArityOK(a.count) || cmd.Blocks(a.args) {
		return
	}
	args, length := local.Redacted(cmd, a.args), func(i int) int { return a.lengths[i] }
	e := local.Execution{Command: cmd, Args: local.Shortened(args, a.count, length), Ended: s.core.Local.Now(), Took: o.took,
		Client: s.conn.RemoteAddr(), Name: s.client.Name, Delays: o.delays}
	slow = slow && s.core.records.Log(&e)
	if t := s.core.Traces; t == nil || !sample && !(slow && t.Slow) {
		return
	}
	traced := &traces.Command{Execution: e, Failed: o.failed, Error: string(o.err)}
	it := cmd.KeyPositions(args)
	if i, ok := it.Next(); ok {
		traced.Key = local.Shortened(args[i:i+1], 1, func(int) int { return length(i) })[0]
	}
	if e.Server != "" {
		traced.Address = s.core.Servers.Latest().Server.Address()
	}
	s.core.Traces.Add(traced)
}

// noteArgs has the arguments that a note contains. The last one may be incomplete.
type noteArgs struct {
	args    [][]byte // slices of the note's text
	lengths []int    // the full length of each argument
	count   int      // the number of arguments of the whole request
}

// read replaces the arguments in dst with those from the note. It reuses the memory of dst.
func (n *note) read(dst *noteArgs) {
	dst.args, dst.lengths = dst.args[:0], dst.lengths[:0]
	rest := n.text[:n.size]
	dst.count = header(&rest)
	for len(dst.args) < dst.count && len(rest) > 0 {
		length := header(&rest)
		if length < 0 {
			break
		}
		dst.args = append(dst.args, rest[:min(length, len(rest))])
		dst.lengths = append(dst.lengths, length)
		rest = rest[min(length+2, len(rest)):]
	}
}

// header removes the first line from b, for example *2 or $5, and returns the number in this line. If the line is
// incomplete, the result is negative.
func header(b *[]byte) int {
	line, rest, whole := bytes.Cut(*b, []byte("\r\n"))
	*b = rest
	if !whole || len(line) == 0 {
		return -1
	}
	n, _ := resp.ParseInteger(line[1:])
	return int(n)
}
