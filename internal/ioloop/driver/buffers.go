package driver

// The sizes of buffers. They are deliberately not powers of two. Otherwise, all buffers would start
// at addresses that compete for the same lines in the CPU cache.
const (
	SmallChunk = 2304   // enough for the usual replies to a client in one iteration
	LargeChunk = 18432  // for more replies
	HugeChunk  = 147456 // for long requests
)

// Loops reuse buffers of three sizes. classes has these sizes, and how many free buffers of each size a loop keeps. The
// free buffers of the three sizes can use up to 2.3, 4.5 and 4.5 MiB of memory.
var classes = [...]struct{ size, keep int }{{SmallChunk, 1024}, {LargeChunk, 256}, {HugeChunk, 32}}

// Buffers is a loop's pool of buffers. The zero value is ready for use. Buffers must only be used on the loop.
type Buffers struct {
	free   [len(classes)][][]byte
	lent   int    // the size of the buffers in use, in bytes
	shared []byte // see Share
	inputArea
}

// Get returns an empty buffer with a capacity of at least n bytes.
func (p *Buffers) Get(n int) []byte {
	b := p.take(n)
	p.lent += cap(b)
	return b
}

// take returns a free buffer of the smallest size that is enough for n bytes, or a new one if none
// is free.
func (p *Buffers) take(n int) []byte {
	for i, class := range classes {
		if n > class.size {
			continue
		}
		list := p.free[i]
		if len(list) == 0 {
			return make([]byte, 0, class.size)
		}
		b := list[len(list)-1]
		p.free[i] = list[:len(list)-1]
		return b
	}
	return make([]byte, 0, n)
}

// Put returns a buffer to the pool.
func (p *Buffers) Put(b []byte) {
	p.lent -= cap(b)
	for i, class := range classes {
		if cap(b) == class.size && len(p.free[i]) < class.keep && !p.isInput(b) {
			p.free[i] = append(p.free[i], b[:0])
			return
		}
	}
}

// FreeUnused frees the buffers that are kept for reuse.
func (p *Buffers) FreeUnused() {
	p.Settle()
	p.free, p.input = [len(classes)][][]byte{}, nil
}

// Lent returns the size of all buffers in use, in bytes.
func (p *Buffers) Lent() int { return p.lent }

// Output is a queue of bytes, stored in chunks.
type Output struct {
	chunks [][]byte  // the queue starts at chunks[0][off:]
	first  [1][]byte // memory for chunks, which usually has only one element
	off    int
	size   int
}

// Append appends a copy of b. If b is a long part of p.Input, the copy is put off until p.Settle. See also p.Share.
func (o *Output) Append(p *Buffers, b []byte) {
	o.size += len(b)
	if len(b) >= sharedPiece {
		b = o.appendShared(p, b)
	}
	if len(b) < minBorrowed || !p.lend(o, b) {
		o.appendCopy(p, b)
		return
	}
	if o.chunks == nil {
		o.chunks = o.first[:0]
	}
	o.chunks = append(o.chunks, b[:len(b):len(b)]) // without room, so that nothing is appended to it
}

// appendCopy copies b into chunks of the pool. It does not change o.size.
func (o *Output) appendCopy(p *Buffers, b []byte) {
	for len(b) > 0 {
		n := len(o.chunks)
		if n == 0 {
			if o.chunks == nil {
				o.chunks = o.first[:0]
			}
			o.chunks = append(o.chunks, p.Get(min(len(b), LargeChunk)))
			n = 1
		} else if len(o.chunks[n-1]) == cap(o.chunks[n-1]) {
			o.chunks = append(o.chunks, p.Get(LargeChunk))
			n++
		}
		last := o.chunks[n-1]
		room := min(cap(last)-len(last), len(b))
		o.chunks[n-1] = append(last, b[:room]...)
		b = b[room:]
	}
}

// Adopt appends pieces without copying them. No piece may be empty. From now on, the pieces belong to the pool p, which
// counts them as buffers in use, and can reuse them later.
func (o *Output) Adopt(p *Buffers, pieces [][]byte) {
	for _, b := range pieces {
		o.size += len(b)
		p.lent += cap(b)
	}
	o.chunks = append(o.chunks, pieces...)
}

// Drop removes n bytes from the front.
func (o *Output) Drop(p *Buffers, n int) {
	o.size -= n
	i := 0
	for ; i < len(o.chunks); i++ {
		have := len(o.chunks[i]) - o.off
		if n < have {
			o.off += n
			break
		}
		n -= have
		o.off = 0
		p.Put(o.chunks[i])
		o.chunks[i] = nil
	}
	if i == len(o.chunks) {
		o.chunks = nil
		o.first[0] = nil
		return
	}
	o.chunks = o.chunks[i:]
}

// Abandon empties the queue. It does not reuse the buffers of the first n bytes, because another
// goroutine may still be reading them.
func (o *Output) Abandon(p *Buffers, n int) {
	for i, chunk := range o.chunks {
		if n <= 0 {
			break
		}
		have := len(chunk)
		if i == 0 {
			have -= o.off
		}
		n -= have
		o.size -= have
		p.lent -= cap(chunk)
		o.off, o.chunks = 0, o.chunks[1:]
	}
	o.Drop(p, o.size)
}

// Size returns the number of bytes in the queue.
func (o *Output) Size() int { return o.size }

// First returns the bytes of the first chunk, or nil if the queue is empty.
func (o *Output) First() []byte {
	if len(o.chunks) == 0 {
		return nil
	}
	return o.chunks[0][o.off:]
}

// Single returns the bytes of the queue's only chunk. ok is false if there are several chunks, or none.
func (o *Output) Single() (b []byte, ok bool) {
	if len(o.chunks) != 1 {
		return nil, false
	}
	return o.chunks[0][o.off:], true
}

// Chunks fills dst with the first chunks of the queue, and returns the filled part of dst. It does not copy the bytes of
// the chunks. The chunks are valid until the next call of Drop.
func (o *Output) Chunks(dst [][]byte) [][]byte {
	n := 0
	for i, chunk := range o.chunks[:min(len(o.chunks), len(dst))] {
		if i == 0 {
			chunk = chunk[o.off:]
		}
		dst[n] = chunk
		n++
	}
	return dst[:n]
}
