// Package chunks stores replies that cannot be sent yet, and requests that cannot be executed yet. Their bytes are
// in chunks of a few fixed sizes, which an event loop reuses. Event loops must not share a Pool or its buffers.
package chunks

// sizes has the possible sizes of chunks in bytes, and how many unused chunks of each size a Pool keeps for reuse.
// No size is a power of two. Otherwise, many chunks would compete for the same lines of the CPU cache. A reply of
// more than 240 bytes takes up at most about five times its length.
var sizes = [...]struct{ size, keep int }{{240, 4096}, {960, 1024}, {4608, 1024}, {18432, 128}}

const largest = len(sizes) - 1 // the index of the largest size

// Pool has the chunks of one event loop. The zero value is ready to use.
type Pool struct {
	free [len(sizes)][][]byte // the unused chunks of each size
	lent int                  // see Lent
}

// Lent returns the capacity of all chunks in use, in bytes.
func (p *Pool) Lent() int { return p.lent }

// FreeUnused frees the chunks that are kept for reuse.
func (p *Pool) FreeUnused() { p.free = [len(sizes)][][]byte{} }

// get returns an empty chunk with room for n bytes, or a chunk of the largest size if n is larger.
func (p *Pool) get(n int) []byte {
	class := 0
	for class < largest && n > sizes[class].size {
		class++
	}
	p.lent += sizes[class].size
	list := p.free[class]
	if len(list) == 0 {
		return make([]byte, 0, sizes[class].size)
	}
	b := list[len(list)-1]
	p.free[class] = list[:len(list)-1]
	return b
}

// put takes a chunk back.
func (p *Pool) put(b []byte) {
	p.lent -= cap(b)
	for class, c := range sizes {
		if cap(b) == c.size && len(p.free[class]) < c.keep {
			p.free[class] = append(p.free[class], b[:0])
			return
		}
	}
}
