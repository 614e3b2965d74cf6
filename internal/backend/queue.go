package backend

import "time"

// entry is a pending request.
type entry struct {
	to          Receiver // gets the reply; nil if nobody needs it
	seq         uint64
	end         uint64        // how many bytes Ringmain had written to the connection after this request
	sent        time.Duration // when the request was sent, in the loop's Elapsed time
	deadline    time.Duration // from this time on, the reply is late; on the connection's clock (see deadlines)
	mayWrite    bool
	slow        bool
	script      bool // the server runs a script, whose errors can have any text
	queued      bool // see Conn.SendQueued
	brief       bool // see Conn.SendExec
	started     bool // a piece of the reply has already arrived
	blocking    bool // the server can delay the reply by up to Dedicated.wait
	internal    bool // sent by Ringmain itself, not for a client
	required    bool // see Conn.Require
	countedSlow bool // counted in Facts.slow or Facts.causes
	overdue     bool // this is an overdue write, see overdue.go
	barrier     bool // see echo.go
	tookNothing bool // see Failure.TookNothing
	keyless     bool // it needs no copies, although mayWrite is set
	module      bool // see refusals.go
	// In a cache, these are the request's job until it ends, see causes.go.
	work   work
	timing timingKey
}

// queue has the pending requests in the order in which they were sent. The position of a request is the number of requests
// that were sent before it on this connection. The pending requests have the positions from head to tail-1.
type queue struct {
	ring       []entry // its length is a power of two
	head, tail uint64
}

func (q *queue) len() int { return int(q.tail - q.head) }

func (q *queue) at(position uint64) *entry {
	return &q.ring[position&uint64(len(q.ring)-1)]
}

// push adds a copy of e at the end of the queue.
func (q *queue) push(e *entry) {
	if q.len() == len(q.ring) {
		q.resize(max(64, 2*len(q.ring)))
	}
	*q.at(q.tail) = *e
	q.tail++
}

func (q *queue) pop() {
	*q.at(q.head) = entry{}
	q.head++
	if q.head == q.tail && len(q.ring) > 4096 {
		q.ring = nil // release the memory after a burst
	}
}

// freeUnused frees the memory of an empty queue.
func (q *queue) freeUnused() {
	if q.len() == 0 {
		q.ring = nil
	}
}

// resize moves the pending requests to a ring with the given length.
func (q *queue) resize(size int) {
	old := *q
	q.ring = make([]entry, size)
	for p := q.head; p != q.tail; p++ {
		*q.at(p) = *old.at(p)
	}
}
