package chunks

// Queue holds a client's input that cannot be executed yet. Parsers need a request in one piece. So
// the queue keeps the beginning of the input, its front, in one piece. Front returns the front, and
// More makes it longer. The zero value is empty.
type Queue struct {
	front  []byte
	buffer []byte   // the memory that contains the front: a chunk of the pool or, for a long request, a slice of its own
	pooled bool     // buffer is a chunk of the pool
	rest   [][]byte // the chunks behind the front; the first headroom bytes of each chunk are free
	size   int      // the total number of bytes in the queue
}

// headroom is how many bytes are left free at the beginning of each chunk. If a request begins in one chunk and
// ends in the next one, its first part is copied into the free bytes of the next chunk. Then the request is in one
// piece.
const headroom = 1 << 10

// Len returns the number of bytes. q may be nil.
func (q *Queue) Len() int {
	if q == nil {
		return 0
	}
	return q.size
}

// Front returns the beginning of the input. It is valid until the next call of Used or More.
func (q *Queue) Front() []byte { return q.front }

// Each calls f with the pieces of the input, in order.
func (q *Queue) Each(f func(piece []byte)) {
	f(q.front)
	for _, chunk := range q.rest {
		f(chunk[headroom:])
	}
}

// Append adds a copy of data.
func (q *Queue) Append(p *Pool, data []byte) {
	q.size += len(data)
	if len(q.rest) == 0 && !q.pooled && q.buffer != nil { // a long request grows in its own slice
		p.lent -= cap(q.buffer)
		q.front = append(q.front, data...)
		q.buffer = q.front
		p.lent += cap(q.buffer)
		return
	}
	for len(data) > 0 {
		if n := len(q.rest); n == 0 || len(q.rest[n-1]) == cap(q.rest[n-1]) {
			q.rest = append(q.rest, p.get(sizes[largest].size)[:headroom])
		}
		last := &q.rest[len(q.rest)-1]
		n := min(cap(*last)-len(*last), len(data))
		*last = append(*last, data[:n]...)
		data = data[n:]
	}
}

// Used removes the first n bytes of the front, after the requests in them were executed.
func (q *Queue) Used(p *Pool, n int) {
	q.size -= n
	if q.front = q.front[n:]; len(q.front) == 0 {
		q.drop(p)
	}
}

// More appends the next part of q.rest to q.front. The caller uses More when the last request in q.front is
// incomplete. More returns false if there is no more input.
func (q *Queue) More(p *Pool) bool {
	if len(q.rest) == 0 {
		return false
	}
	if len(q.front) <= headroom {
		q.moveFront(p)
	} else {
		q.growFront(p)
	}
	return true
}

// moveFront copies a short front into the free room of the next chunk, which then becomes the front.
func (q *Queue) moveFront(p *Pool) {
	next := q.rest[0]
	q.rest[0] = nil
	q.rest = q.rest[1:]
	start := headroom - len(q.front)
	copy(next[start:], q.front)
	q.drop(p)
	q.front, q.buffer, q.pooled = next[start:], next, true
}

// growFront is called if the front is the beginning of a long request. It copies the front and the next chunks into
// a new slice, which is larger than any chunk. The capacity at least doubles each time, so each byte is copied only
// a few times.
func (q *Queue) growFront(p *Pool) {
	joined := make([]byte, 0, 2*len(q.front)+sizes[largest].size)
	joined = append(joined, q.front...)
	for len(q.rest) > 0 && cap(joined)-len(joined) >= len(q.rest[0])-headroom {
		joined = append(joined, q.rest[0][headroom:]...)
		p.put(q.rest[0])
		q.rest[0] = nil
		q.rest = q.rest[1:]
	}
	q.drop(p)
	q.front, q.buffer, q.pooled = joined, joined, false
	p.lent += cap(joined)
}

// drop releases the memory of the front.
func (q *Queue) drop(p *Pool) {
	if q.pooled {
		p.put(q.buffer)
	} else {
		p.lent -= cap(q.buffer)
	}
	q.front, q.buffer, q.pooled = nil, nil, false
}

// Release empties the queue.
func (q *Queue) Release(p *Pool) {
	q.drop(p)
	for _, chunk := range q.rest {
		p.put(chunk)
	}
	q.rest, q.size = nil, 0
}
