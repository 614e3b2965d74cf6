package driver

import "unsafe"

const (
	// MinInput is the least room for a read, in bytes. The input area begins with this size, and grows to at most maxInput.
	MinInput = 64 << 10
	maxInput = 2 << 20
	// minBorrowed is the length from which it costs less to borrow bytes than to copy them.
	minBorrowed = 8 << 10
)

// inputArea is the memory into which a loop reads. Outputs do not copy long parts of it, but borrow them until the iteration ends.
// So a large value is usually sent from where it was read.
type inputArea struct {
	input     []byte
	borrowed  int       // input[:borrowed] must not change in this iteration
	borrowers []*Output // can have duplicates
	tooSmall  bool      // a larger area would have saved work in this iteration
}

// Input returns room for a read: at least MinInput bytes, which are valid until the next call of Input or Settle. Once they were
// passed to Output.Append, they must not be changed. A loop that uses Input must call Settle at the end of each iteration.
func (a *inputArea) Input() []byte {
	if a.input == nil {
		a.input = make([]byte, MinInput)
	}
	return a.input[a.borrowed:]
}

// Filled reports that a read has returned n bytes.
func (a *inputArea) Filled(n int) {
	a.tooSmall = a.tooSmall || a.borrowed+n == len(a.input)
}

// Borrowed returns how many bytes of the input area are in use until Settle.
func (a *inputArea) Borrowed() int { return a.borrowed }

// offset returns the position of b in the input area. If b is not a part of the area, ok is false.
func (a *inputArea) offset(b []byte) (at int, ok bool) {
	distance := uintptr(unsafe.Pointer(unsafe.SliceData(b))) - uintptr(unsafe.Pointer(unsafe.SliceData(a.input)))
	return int(distance), distance < uintptr(len(a.input))
}

// lend reports whether o may keep b until Settle.
func (a *inputArea) lend(o *Output, b []byte) bool {
	at, ok := a.offset(b)
	if !ok {
		return false
	}
	if at+len(b) > len(a.input)-MinInput {
		a.tooSmall = true
		return false
	}
	a.borrowed = max(a.borrowed, at+len(b))
	a.borrowers = append(a.borrowers, o)
	return true
}

// Settle makes all outputs copy the borrowed bytes that they have not sent, so that the input area is free again.
func (p *Buffers) Settle() {
	if len(p.borrowers) > 0 {
		for _, o := range p.borrowers {
			o.settle(p)
		}
		p.borrowers, p.borrowed = emptied(p.borrowers), 0
	}
	if p.tooSmall && len(p.input) < maxInput {
		p.input = make([]byte, min(2*len(p.input), maxInput))
	}
	p.tooSmall = false
}

// settle replaces the borrowed chunks by copies.
func (o *Output) settle(p *Buffers) {
	chunks, off := o.chunks, o.off
	first := 0
	for ; first < len(chunks); first++ {
		if _, borrowed := p.offset(chunks[first]); borrowed {
			break
		}
	}
	if first == len(chunks) {
		return
	}
	rest := append([][]byte(nil), chunks[first:]...)
	clear(chunks[first:])
	o.chunks = chunks[:first]
	if first == 0 {
		rest[0], o.off = rest[0][off:], 0
	}
	for _, b := range rest {
		if _, borrowed := p.offset(b); borrowed {
			o.appendCopy(p, b)
		} else {
			o.chunks = append(o.chunks, b)
		}
	}
}
