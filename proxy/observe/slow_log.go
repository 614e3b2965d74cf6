package observe

import (
	"time"

	"ringmain/internal/command"
	"ringmain/proxy/local"
	"ringmain/proxy/servers"
)

// SlowLog records the commands of one event loop. Only this loop may use it, after a call of Use.
type SlowLog struct {
	Limit
	Samples Sampler

	local   *local.Answers
	servers *servers.Set
	traces  *TraceQueue
	// latestError is the first word of the latest error reply, and latestErrorSize is the size of the first piece of this
	// reply in bytes.
	latestError     []byte
	latestErrorSize int
}

// Use sets where commands are recorded. queue is nil if no commands are traced. set has the servers of the loop.
func (l *SlowLog) Use(answers *local.Answers, queue *TraceQueue, set *servers.Set) {
	l.servers = set
	l.local, l.traces = answers, queue
	l.Samples.Use(queue)
}

// NoteError copies the first word of an error reply, for traces. size is the length of the reply's first piece, in bytes.
func (l *SlowLog) NoteError(word []byte, size int) {
	l.latestError, l.latestErrorSize = append(l.latestError[:0], word...), size
}

// ErrorOf returns the first word of the error reply of size bytes that has just arrived, or nil if it is not known.
func (l *SlowLog) ErrorOf(size int) []byte {
	// Error replies nearly always arrive in one piece. So if the latest error has the same size, the two are the same reply.
	if l.latestErrorSize != size {
		return nil
	}
	return l.latestError
}

// Outcome describes a reply whose last piece has just arrived.
type Outcome struct {
	Address string        // of the client
	Name    string        // of the client
	Took    time.Duration // how long the command took
	Delays  local.Delays
	Failed  bool
	Err     []byte // the first word of an error reply, or nil if it is not known
}

// Record is called when the reply to a command is complete. It can add the command to the slow log and to the traces,
// but not if the command can block: such a command waits, but is not slow. slow is set if the command took long enough
// for the slow log. sample is set if the Sampler has chosen the command for the traces.
func (l *SlowLog) Record(n *Note, o Outcome, slow, sample bool) {
	var a NoteArgs
	n.Read(&a)
	cmd := command.Lookup(a.Args)
	if cmd == nil || !cmd.ArityOK(a.Count) || cmd.Blocks(a.Args) {
		return
	}
	args, length := local.Redacted(cmd, a.Args), func(i int) int { return a.Lengths[i] }
	e := local.Execution{Command: cmd, Args: local.Shortened(args, a.Count, length), Ended: l.local.Now(), Took: o.Took,
		Client: o.Address, Name: o.Name, Delays: o.Delays}
	slow = slow && l.local.Records.Log(&e)
	if t := l.traces; t == nil || !sample && !(slow && t.Slow) {
		return
	}
	traced := &Trace{Execution: e, Failed: o.Failed, Error: string(o.Err)}
	it := cmd.KeyPositions(args)
	if i, ok := it.Next(); ok {
		traced.Key = local.Shortened(args[i:i+1], 1, func(int) int { return length(i) })[0]
	}
	if e.Server != "" {
		traced.Address = l.servers.Latest().Server.Address()
	}
	l.traces.Add(traced)
}
