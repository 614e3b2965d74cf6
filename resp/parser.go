package resp

import (
	"bytes"
	"math"
	"strconv"
)

// The limits of Redis itself, for use in Limits.
const (
	// MaxBulk is the maximum length of an argument in bytes (proto-max-bulk-len).
	MaxBulk = 512 << 20
	// MaxInline is the maximum length of an inline request in bytes.
	MaxInline = 64 << 10
)

// maxLine is the maximum length of a header line in a request, in bytes without CR LF.
const maxLine = 64 << 10

// Limits are the limits for a request. All numbers must be positive.
type Limits struct {
	Request   int // bytes in the whole request
	Arguments int // arguments, including the command's name
	Bulk      int // bytes in one argument; Redis allows MaxBulk
	Inline    int // bytes in an inline request; Redis allows MaxInline
	// Unauthenticated is true for clients that have not logged in. If a request exceeds Arguments or Bulk, these clients
	// get a different error than other clients, as in Redis.
	Unauthenticated bool
}

// ProtocolError is the reason why a client's input is not a valid request. It is the text of Redis's error without the
// code ERR. After this error has been sent to the client, the connection must be closed.
type ProtocolError string

func (e ProtocolError) Error() string { return string(e) }

// The protocol errors whose text is always the same. The functions requestTooLong and unexpected return the other
// errors.
const (
	errMultibulk       ProtocolError = "Protocol error: invalid multibulk length"
	errBulk            ProtocolError = "Protocol error: invalid bulk length"
	errMultibulkLine   ProtocolError = "Protocol error: too big mbulk count string"
	errBulkLine        ProtocolError = "Protocol error: too big bulk count string"
	errInline          ProtocolError = "Protocol error: too big inline request"
	errQuotes          ProtocolError = "Protocol error: unbalanced quotes in request"
	errUnauthMultibulk ProtocolError = "Protocol error: unauthenticated multibulk length"
	errUnauthBulk      ProtocolError = "Protocol error: unauthenticated bulk length"
)

// Parser finds requests in a client's input. If a request arrives in several pieces, the Parser remembers its position, so
// that it never scans the same bytes twice. It does not keep the input. The zero value is ready for use. After an error,
// the Parser must not be used again.
type Parser struct {
	pos       int   // the position of the next line or element
	need      int   // Next can only continue when the input has at least this length
	scanned   int   // how many bytes after pos were already searched for the end of a line; the search stops at a NUL
	remaining int32 // the number of missing elements; 0 outside an array
	noCRLF    bool  // a line did not end with CR LF
}

// Next parses the first request in b into r. n is its length.
//
// If n is 0 and there is no error, the request is incomplete. The next call must get the same bytes again, followed by
// new ones. If n is positive and there are no arguments, there is nothing to execute (an empty line, *0 or *-1), and the
// caller skips n bytes. Errors are always of type ProtocolError.
//
// r's arguments are slices of b. For inline requests, they are slices of memory that belongs to r.
func (p *Parser) Next(b []byte, lim *Limits, r *Request) (n int, err error) {
	if cap(r.Args) > keptArgs || cap(r.scratch) > keptScratch {
		r.Reset()
	}
	fresh := p.remaining == 0 && len(b) > 0
	if fresh && b[0] == '*' {
		count, next, missing := r.parsePlain(b, lim)
		if count > 0 && missing == 0 && next <= lim.Request {
			p.need, p.scanned = 0, 0
			return next, nil
		}
		if missing > 0 {
			p.pos, p.scanned, p.remaining = next, 0, int32(missing)
		} // otherwise, p.array parses the request from its beginning, to find out what is wrong
	}
	r.Args, r.Raw = r.Args[:0], nil
	if len(b) < p.need || len(b) == 0 {
		return 0, nil
	}
	if fresh && b[0] != '*' {
		return p.inline(b, lim, r)
	}
	return p.array(b, lim, r)
}

// Needs returns how many bytes an incomplete request has at least, as far as its headers have announced them. Call it after Next.
func (p *Parser) Needs() int { return p.need }

// array parses a request in the array form. It is called if the fast path cannot handle the request, because the request
// is incomplete, unusual or invalid. It collects the arguments when all of them have arrived.
func (p *Parser) array(b []byte, lim *Limits, r *Request) (int, error) {
	if p.remaining == 0 {
		n, err := p.arrayHeader(b, lim)
		if n > 0 || err != nil || p.remaining == 0 {
			return n, err
		}
	}
	for p.remaining > 0 {
		size, start, err := p.bulkHeader(b, lim)
		if start == 0 || err != nil {
			return 0, err
		}
		end := start + size + 2
		if end > len(b) {
			p.need = end
			return 0, nil
		}
		// Redis skips these two bytes without checking them.
		if b[end-2] != '\r' || b[end-1] != '\n' {
			p.noCRLF = true
		}
		p.pos, p.scanned = end, 0
		p.remaining--
	}
	n, noCRLF := p.pos, p.noCRLF
	*p = Parser{}
	r.collect(b[:n:n])
	if !noCRLF {
		r.Raw = b[:n:n]
	}
	return n, nil
}

// arrayHeader parses the header of an array, and sets p.remaining to the number of elements. An empty array, such as
// "*0\r\n", is already a complete request. In this case, n is the length of the request in bytes. In all other cases, n
// is 0. If the line is incomplete, p.remaining stays 0.
func (p *Parser) arrayHeader(b []byte, lim *Limits) (n int, err error) {
	line, next, err := p.line(b, lim, errMultibulkLine)
	if next == 0 || err != nil {
		return 0, err
	}
	v, ok := integer(line[1:])
	switch {
	case !ok || v > math.MaxInt32:
		return 0, errMultibulk
	case v > int64(lim.Arguments) && lim.Unauthenticated:
		return 0, errUnauthMultibulk
	case v > int64(lim.Arguments):
		return 0, errMultibulk
	case v <= 0:
		*p = Parser{}
		return next, nil
	}
	p.pos, p.scanned, p.remaining = next, 0, int32(v)
	return 0, nil
}

// bulkHeader parses the header of the argument at p.pos. size is the length of the argument in bytes. start is the
// position of its first byte, or 0 if the header is incomplete.
func (p *Parser) bulkHeader(b []byte, lim *Limits) (size, start int, err error) {
	v := int64(0)
	if p.pos < len(b) && b[p.pos] == '$' {
		size, start = length(b, p.pos+1)
		v = int64(size)
	}
	if start == 0 {
		var line []byte
		line, start, err = p.line(b, lim, errBulkLine)
		if start == 0 || err != nil {
			return 0, 0, err
		}
		if b[p.pos] != '$' {
			return 0, 0, unexpected(b[p.pos])
		}
		var ok bool
		if v, ok = integer(line[1:]); !ok || v < 0 {
			return 0, 0, errBulk
		}
	}
	switch {
	case start > lim.Request:
		return 0, 0, requestTooLong(lim)
	case v > int64(lim.Bulk) && v <= MaxBulk && lim.Unauthenticated:
		return 0, 0, errUnauthBulk
	case v > int64(lim.Bulk):
		return 0, 0, errBulk
	case v > int64(lim.Request-start-2):
		return 0, 0, requestTooLong(lim)
	}
	return int(v), start, nil
}

// line returns the header line at p.pos. next is the position after this line, or 0 if the line is incomplete. As in
// Redis, the line ends at the first CR, and the byte after the CR can be anything. If there is a NUL byte before the CR,
// the line never ends.
func (p *Parser) line(b []byte, lim *Limits, tooLong ProtocolError) (line []byte, next int, err error) {
	longest := maxLine
	if rest := lim.Request - p.pos - 2; rest < longest {
		longest, tooLong = max(rest, -1), requestTooLong(lim)
	}
	window := b[p.pos:min(len(b), p.pos+longest+1)]
	at := p.findEnd(window, '\r')
	if at < 0 {
		if len(b)-p.pos > longest {
			return nil, 0, tooLong
		}
		return nil, 0, nil
	}
	next = p.pos + at + 2
	if next > len(b) {
		p.need = next
		return nil, 0, nil
	}
	if b[next-1] != '\n' {
		p.noCRLF = true
	}
	return b[p.pos : p.pos+at], next, nil
}

// findEnd finds the end of a line. ender is the byte that ends the line. findEnd returns the index of this byte in window,
// or -1 if the byte has not arrived yet. It continues where the last search stopped. Like strchr in C, it finds nothing
// after a NUL byte.
func (p *Parser) findEnd(window []byte, ender byte) int {
	if p.scanned >= len(window) || window[p.scanned] == 0 {
		return -1
	}
	rest := window[p.scanned:]
	at := bytes.IndexByte(rest, ender)
	if at >= 0 {
		rest = rest[:at]
	}
	if nul := bytes.IndexByte(rest, 0); nul >= 0 {
		p.scanned += nul
		return -1
	}
	p.scanned += len(rest)
	if at < 0 {
		return -1
	}
	return p.scanned
}

// requestTooLong returns the error for a request that is longer than lim.Request.
func requestTooLong(lim *Limits) ProtocolError {
	return ProtocolError("Protocol error: request exceeds " + strconv.Itoa(lim.Request) + " bytes")
}

// unexpected returns the error for a byte c where '$' is required. Like Redis, it repeats c
// unchanged, unless it is a line break.
func unexpected(c byte) ProtocolError {
	if c == '\r' || c == '\n' {
		c = ' '
	}
	return ProtocolError("Protocol error: expected '$', got '" + string([]byte{c}) + "'")
}
