package driver

import (
	"slices"
	"unsafe"
)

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
	fixed     int       // input[:fixed] must not change before Settle
	borrowed  int       // see Borrowed
	borrowers []*Output // can have duplicates
	tooSmall  bool      // a larger area would have saved work
}

// Input returns room for a read of up to n bytes, and of at least MinInput. It is valid until the next call of Input or Settle. Bytes
// that were passed to Output.Append must not be changed. A loop that uses Input must call Settle at the end of each iteration.
func (a *inputArea) Input(n int) []byte {
	if a.input == nil {
		a.input = make([]byte, MinInput)
	}
	room := a.input[a.fixed:]
	return room[:min(len(room), max(n, MinInput))]
}

// Filled reports that a read has returned n bytes.
func (a *inputArea) Filled(n int) { a.tooSmall = a.tooSmall || a.fixed+n == len(a.input) }

// Borrowed returns how many bytes all outputs together have borrowed since Settle.
func (a *inputArea) Borrowed() int { return a.borrowed }

// offsetIn returns the position of b in whole. If b is not a part of it, ok is false.
func offsetIn(whole, b []byte) (at int, ok bool) {
	distance := uintptr(unsafe.Pointer(unsafe.SliceData(b))) - uintptr(unsafe.Pointer(unsafe.SliceData(whole)))
	return int(distance), distance < uintptr(len(whole))
}

// isInput reports whether b is a part of the input area.
func (a *inputArea) isInput(b []byte) bool {
	_, ok := offsetIn(a.input, b)
	return ok
}

// lend reports whether o may keep b until Settle. Then b counts in Lent, because it may have to be copied.
func (p *Buffers) lend(o *Output, b []byte) bool {
	at, ok := offsetIn(p.input, b)
	if !ok {
		return false
	}
	if at+len(b) > len(p.input)-MinInput {
		p.tooSmall = true
		return false
	}
	p.fixed = max(p.fixed, at+len(b))
	p.borrowed += len(b)
	p.lent += len(b)
	p.borrowers = append(p.borrowers, o)
	return true
}

// Settle makes all outputs copy the borrowed bytes that they have not sent, so that the input area is free again.
func (p *Buffers) Settle() {
	if len(p.borrowers) > 0 {
		for _, o := range p.borrowers {
			o.settle(p)
		}
		p.borrowers, p.borrowed, p.fixed = emptied(p.borrowers), 0, 0
	}
	if p.tooSmall && len(p.input) < maxInput {
		p.input = make([]byte, min(2*len(p.input), maxInput))
	}
	p.tooSmall = false
}

// settle replaces the borrowed chunks by copies.
func (o *Output) settle(p *Buffers) {
	first := slices.IndexFunc(o.chunks, p.isInput)
	if first < 0 {
		return
	}
	rest, sent := slices.Clone(o.chunks[first:]), 0
	o.chunks = slices.Delete(o.chunks, first, len(o.chunks))
	if first == 0 {
		sent, o.off = o.off, 0
	}
	for _, b := range rest {
		if p.isInput(b) {
			o.appendCopy(p, b[sent:])
			p.Put(b)
		} else {
			o.chunks = append(o.chunks, b)
		}
		sent = 0
	}
}
