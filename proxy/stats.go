package proxy

import (
	"bytes"
	"slices"
	"strconv"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/metric"
	"ringmain/proxy/local"
	"ringmain/proxy/traces"
	"ringmain/resp"
)

// Stats has what a loop has counted since its start, and its current state.
type Stats struct {
	metric.Clients
	Near metric.Near
	// Connected is the number of clients.
	Connected int
	// Commands has the counters of each command family, in the order of Families.
	Commands []metric.Commands
	// Servers has the servers in the order of Config.Backends.
	Servers []ServerStats
}

// ServerStats describes a server as one loop sees it.
type ServerStats struct {
	metric.Server
	// Down is true while the server is known to be down. Commands for the server then fail at once.
	Down bool
	// InFlight is the number of pending requests. Queued is how many bytes of requests the kernel has not accepted yet.
	InFlight, Queued int
	// Dedicated is how many dedicated connections to the server are in use.
	Dedicated int
}

// Families returns the names of the command families that are counted separately: the groups of the
// command table, followed by "unknown".
func Families() []string { return append(command.Families(), "unknown") }

// families maps the commandIndex of each command to the index of its family in Families.
var families = func() []uint8 {
	list := make([]uint8, command.Len()+1)
	list[command.Len()] = uint8(len(command.Families()))
	for cmd := range command.All() {
		list[cmd.ID()] = uint8(cmd.Family())
		for sub := range cmd.Subcommands() {
			list[sub.ID()] = uint8(sub.Family())
		}
	}
	return list
}()

// Stats returns a copy of the core's statistics. It is called on the loop.
func (c *Core) Stats() Stats {
	stats := c.stats
	stats.Connected = len(c.sessions)
	stats.Near = c.formerNear
	if c.near != nil {
		current := c.near.Stats()
		stats.Near.Add(&current)
	}
	stats.Commands = slices.Clone(c.stats.Commands)
	for i, n := range c.Servers.Servers() {
		stats.Servers = append(stats.Servers, serverStats(n))
		stats.Servers[i].Hedges = c.hedgesOf(i)
	}
	return stats
}

func serverStats(n *backend.Server) ServerStats {
	dedicated, _ := n.DedicatedCount()
	return ServerStats{Server: n.Stats(), Down: n.Down(), InFlight: n.InFlight(), Queued: n.Queued(), Dedicated: dedicated}
}

// isFailure reports whether a reply is an error. It only needs the beginning of the reply.
func isFailure(reply []byte) bool { return len(reply) > 0 && (reply[0] == '-' || reply[0] == '!') }

// resultOf returns the result that the statistics count for a reply. It only needs the beginning of the reply.
func resultOf(reply []byte) metric.Result {
	switch {
	case !isFailure(reply):
		return metric.ResultOK
	case bytes.HasPrefix(reply, []byte("-CLUSTERDOWN ")):
		return metric.ResultClusterDown
	case bytes.HasPrefix(reply, []byte("-UNCERTAIN ")):
		return metric.ResultUncertain
	}
	return metric.ResultError
}

// commandIndex returns the index of a command in counts.Commands, families and Core.families. All commands that are not
// in the command table share the last index.
func commandIndex(cmd *command.Command) uint16 {
	if cmd == nil {
		return uint16(command.Len())
	}
	return uint16(cmd.ID())
}

// countReply counts a command that was executed, when its reply is complete. spent is how long the command took.
func (c *Core) countReply(index uint16, result metric.Result, spent time.Duration) {
	n := &c.counts.Commands[index]
	n.Calls++
	n.Spent += spent
	if result != metric.ResultOK {
		n.Failed++
	}
}

// countAnswer counts a command that Ringmain itself has answered at once. If the answer is an error, and the command is
// one that servers execute, the command counts as rejected.
func (c *Core) countAnswer(index uint16, cmd *command.Command, result metric.Result) {
	n := &c.counts.Commands[index]
	switch {
	case result == metric.ResultOK:
		n.Calls++
	case cmd != nil && (cmd.Policy == command.Local || cmd.Policy == command.AllLoops):
		n.Calls++
		n.Failed++
	default:
		n.Rejected++
	}
}

// maxErrorWord is the maximum length of an error's first word, in bytes. If the first word is longer, the error is not
// counted.
const maxErrorWord = 32

// countError counts an error by its first word. reply is the beginning of the error reply.
func (c *Core) countError(reply []byte) {
	if word := errorWord(reply); word != nil {
		c.counts.CountError(word)
	}
}

// errorWord returns the first word of an error reply, or nil if this word is too long. It only needs the beginning of
// the reply.
func errorWord(reply []byte) []byte {
	word := reply[1:]
	if reply[0] == '!' { // in this kind of reply, the length of the error comes first
		_, word, _ = bytes.Cut(reply, []byte("\r\n"))
	}
	if end := bytes.IndexAny(word, " \r\n"); end > 0 && end <= maxErrorWord {
		return word[:end]
	}
	return nil
}

// infoCounts returns what this loop has counted for INFO since the last CONFIG RESETSTAT.
func (c *Core) infoCounts() *local.Counts {
	counts := c.counts.Clone()
	counts.Received, counts.Sent = c.stats.Received-c.reset.Received, c.stats.Sent-c.reset.Sent
	for _, s := range c.sessions {
		if s.inBlockingCommand || s.inClientPause {
			counts.Blocked++
		}
		if s.tracking != nil {
			counts.Tracking++
		}
	}
	return counts
}

// resetStat executes CONFIG RESETSTAT. It resets the numbers that INFO shows, but not the metrics.
func (s *Session) resetStat() (done bool) {
	return queryLoops(s, func(c *Core) struct{} {
		c.counts = local.Counts{Commands: make([]local.CommandCount, command.Len()+1)}
		c.reset.Received, c.reset.Sent = c.stats.Received, c.stats.Sent
		return struct{}{}
	}, func(seq uint64, _ []struct{}, lost bool) {
		reply := replyOK
		if lost {
			reply = []byte(errLoopQuery)
		}
		s.core.Local.ResetStat()
		s.Reply(seq, reply, true)
	})
}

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

// slowNotes decides which slow commands an event loop adds to the slow log. Adding a command to the slow log is more
// work for the loop than executing it. If the servers are overloaded, all commands can be slow, and adding all of them
// to the slow log would make them even slower.
type slowNotes struct {
	began   time.Duration // the value of loop.Elapsed() when the current period began
	noted   int           // the number of commands that were added in this period
	slowest time.Duration // how long the slowest of these commands took
}

const (
	slowPeriod = 100 * time.Millisecond
	// In each period, the first maxSlowNotes slow commands are added. After these, a command is only added if it took
	// at least a quarter longer than the slowest one in this period so far.
	maxSlowNotes = 128
)

// admit reports whether the loop adds a slow command to the slow log. took is how long the command took.
func (n *slowNotes) admit(now, took time.Duration) bool {
	if now-n.began >= slowPeriod {
		*n = slowNotes{began: now}
	}
	if n.noted >= maxSlowNotes && took < n.slowest+n.slowest/4 {
		return false
	}
	n.noted++
	n.slowest = max(n.slowest, took)
	return true
}
