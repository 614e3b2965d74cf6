package monitor

// queue has the lines for the monitors of another loop. It sends the lines in batches, and each batch only when
// the other loop has processed the previous one. So if the other loop is busy, only one batch waits there, and at most
// MaxQueue bytes wait here.
type queue struct {
	from, to  *Loop
	lines     []byte
	overflow  bool // lines were dropped
	scheduled bool // the method send will be called at the end of the iteration
	sending   bool // the other loop has not processed the latest batch yet
}

// MaxQueue limits the lines that wait for one other loop, in bytes.
const MaxQueue = 8 << 20

// queueFor returns the queue for the monitors of another loop. peer is that loop.
func (l *Loop) queueFor(peer *Loop) *queue {
	q := l.queues[peer]
	if q == nil {
		q = &queue{from: l, to: peer}
		if l.queues == nil {
			l.queues = map[*Loop]*queue{}
		}
		l.queues[peer] = q
	}
	return q
}

// add adds a line to the queue. The line is sent at the end of the iteration, or when the other loop has processed the
// previous batch. If the queue is full, add drops the line.
func (q *queue) add(line []byte) {
	if len(q.lines)+len(line) > MaxQueue {
		q.overflow = true
		return
	}
	q.lines = append(q.lines, line...)
	if !q.scheduled && !q.sending {
		q.scheduled = true
		q.from.loop.AtEnd(q.send)
	}
}

// send passes the collected lines to the other loop. If lines were dropped, that loop disconnects its
// monitors instead.
func (q *queue) send() {
	q.scheduled = false
	if q.sending || len(q.lines) == 0 {
		return
	}
	q.sending = true
	lines, lost := q.lines, q.overflow
	q.lines, q.overflow = nil, false
	q.from.post(q.to.loop, func() {
		if lost {
			q.to.cutAll()
		} else {
			q.to.write(lines)
		}
		q.to.post(q.from.loop, func() {
			q.sending = false
			q.send()
		})
	})
}

// Queued returns how many bytes of lines wait for other loops.
func (l *Loop) Queued() (n int) {
	for _, q := range l.queues {
		n += len(q.lines)
	}
	return n
}
