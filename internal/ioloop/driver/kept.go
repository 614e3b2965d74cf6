package driver

import "ringmain/internal/ioloop"

// A connection keeps the input that its handler has not consumed, such as the beginning of a long request. It only ever appends to
// this buffer, and takes a new one when it is full.

const (
	// maxGrowth limits a new buffer, as a multiple of the kept input. So a peer gets no memory by merely announcing a long request.
	maxGrowth = 4
	// sharedPiece is the size in bytes of the pieces in which an output refers to kept input. It is no size of the pool.
	sharedPiece = 256 << 10
)

// Grow returns a new buffer that begins with kept, and has room for at least n more bytes. h is the handler that waits for them.
// The caller still owns the buffer of kept.
func (p *Buffers) Grow(kept []byte, n int, h ioloop.Handler) []byte {
	announced := 0
	if a, ok := h.(ioloop.Announcer); ok {
		announced = a.Announced()
	}
	return append(p.Get(grownSize(len(kept), n, announced)), kept...)
}

// grownSize returns the size of the next buffer. Buffers double, unless much more is announced: then they grow in longer steps, of which
// the last one just fits. Either way, a request is copied about once in all.
func grownSize(kept, n, announced int) int {
	doubled := max(LargeChunk, kept+max(kept, n)+SmallChunk)
	size := announced + LargeChunk // for the arguments that follow
	if size < doubled || kept < HugeChunk/2 {
		return doubled
	}
	for size > maxGrowth*(kept+n)+LargeChunk {
		size = size/maxGrowth + SmallChunk
	}
	return max(size, kept+n)
}

// Share lets outputs refer to long parts of a buffer of kept input, instead of copying them. It applies until the next call, which
// can pass nil. The buffer's bytes must never change again.
func (p *Buffers) Share(in []byte) { p.shared = in }

// appendShared appends the beginning of b without copying it, if b is a long part of the shared buffer. It returns the rest of b, and
// does not change o.size. A shorter part is left to be copied, because it would keep too much other memory alive.
func (o *Output) appendShared(p *Buffers, b []byte) (rest []byte) {
	if _, ok := offsetIn(p.shared, b); !ok || len(b) < cap(p.shared)/2 {
		return b
	}
	for ; len(b) >= sharedPiece; b = b[sharedPiece:] {
		o.chunks = append(o.chunks, b[:sharedPiece:sharedPiece])
		p.lent += sharedPiece
	}
	return b
}
