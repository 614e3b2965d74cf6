package observe

import (
	"math"
	"math/rand/v2"
	"sync/atomic"

	"ringmain/proxy/local"
)

// Trace is a completed command that is traced.
type Trace struct {
	local.Execution
	// Key is the first key as the slow log shows it, or nil. It can contain any bytes.
	Key []byte
	// Address is the address of the server that replied last, or "".
	Address string
	// Failed is true if the reply is an error. In this case, Error is the first word of the reply, or "" if this word is
	// not known.
	Failed bool
	Error  string
}

// TraceCounts are the numbers of traces since the start.
type TraceCounts struct {
	Sent atomic.Uint64
	// Dropped traces did not fit into the queue.
	Dropped atomic.Uint64
	// Failed traces were not accepted by the collector.
	Failed atomic.Uint64
}

// maxQueued is how many traces can wait for the collector. Each takes about 1 KiB.
const maxQueued = 2048

// TraceQueue has the commands that wait to be sent. Any goroutine may use it.
type TraceQueue struct {
	// Slow is set if all commands in the slow log are traced.
	Slow     bool
	sample   float64
	commands chan *Trace
	counts   *TraceCounts
}

// NewTraceQueue returns an empty queue. sample is the share of all commands that are traced: 0 to 1.
func NewTraceQueue(slow bool, sample float64, counts *TraceCounts) *TraceQueue {
	return &TraceQueue{Slow: slow, sample: sample, commands: make(chan *Trace, maxQueued), counts: counts}
}

// Add adds a command, which belongs to the queue from now on. If the queue is full, Add drops the command, and counts it
// in TraceCounts.Dropped.
func (q *TraceQueue) Add(c *Trace) {
	select {
	case q.commands <- c:
	default:
		q.counts.Dropped.Add(1)
	}
}

// Commands returns the channel with the commands. It is never closed.
func (q *TraceQueue) Commands() <-chan *Trace { return q.commands }

// Sampler chooses the commands of an event loop at random. It is used on that loop only. The zero value chooses none.
type Sampler struct {
	next   int // the number of commands up to the next sample, including the sample; 0 if there are no samples
	sample float64
}

// Use sets the share of commands that the sampler chooses. This is the share that was passed to NewTraceQueue when q was
// created. If q is nil, the sampler chooses none.
func (s *Sampler) Use(q *TraceQueue) {
	*s = Sampler{}
	if q != nil && q.sample > 0 {
		s.sample = q.sample
		s.next = s.distance(rand.Float64())
	}
}

// Due counts a command, and reports whether it is a sample.
func (s *Sampler) Due() bool {
	if s.next == 0 {
		return false
	}
	s.next--
	return s.next == 0 && s.restart()
}

func (s *Sampler) restart() bool {
	s.next = s.distance(rand.Float64())
	return true
}

// distance returns the number of commands up to the next sample. It has a geometric distribution, as if each command was
// chosen independently. random is at least 0 and less than 1.
func (s *Sampler) distance(random float64) int {
	if s.sample >= 1 {
		return 1
	}
	return 1 + int(min(math.Log1p(-random)/math.Log1p(-s.sample), math.MaxInt32))
}
