// Package observe shows operators which commands clients send: in the slow log, in traces, and as the keys with the most traffic.
// All three read the Note that a reply slot keeps of its request, without allocating memory.
//
// The package does no input or output. A TraceQueue passes the traced commands from the event loops to package tracing, which
// sends them to a collector.
package observe

import (
	"bytes"
	"strconv"

	"github.com/tidwall/redcon"

	"ringmain/resp"
)

// Note is the beginning of a request. Ringmain keeps it until the reply is complete, for the slow log, traces and the
// keys with the most traffic.
type Note struct {
	size uint8
	text [NoteSize]byte
}

// NoteSize is the maximum number of bytes in a note. Most requests are not longer. A note fills two cache lines, and
// for a short request, only the first one is used.
const NoteSize = 127

// Keep stores the beginning of a request.
func (n *Note) Keep(raw []byte) { n.size = uint8(copy(n.text[:], raw)) }

// Text returns the stored bytes. They are valid until the next call of Keep.
func (n *Note) Text() []byte { return n.text[:n.size] }

// AppendStart appends the beginning of a request, at least as much as fits into a note.
func AppendStart(dst []byte, args [][]byte) []byte {
	dst = redcon.AppendArray(dst, len(args))
	for i := 0; i < len(args) && len(dst) < NoteSize; i++ {
		dst = append(strconv.AppendInt(append(dst, '$'), int64(len(args[i])), 10), "\r\n"...)
		dst = append(append(dst, args[i][:min(len(args[i]), NoteSize)]...), "\r\n"...)
	}
	return dst
}

// NoteArgs has the arguments that a note contains. The last one may be incomplete.
type NoteArgs struct {
	Args    [][]byte // slices of the note's text
	Lengths []int    // the full length of each argument
	Count   int      // the number of arguments of the whole request
}

// Read replaces the arguments in dst with those from the note. It reuses the memory of dst.
func (n *Note) Read(dst *NoteArgs) {
	dst.Args, dst.Lengths = dst.Args[:0], dst.Lengths[:0]
	rest := n.text[:n.size]
	dst.Count = header(&rest)
	for len(dst.Args) < dst.Count && len(rest) > 0 {
		length := header(&rest)
		if length < 0 {
			break
		}
		dst.Args = append(dst.Args, rest[:min(length, len(rest))])
		dst.Lengths = append(dst.Lengths, length)
		rest = rest[min(length+2, len(rest)):]
	}
}

// header removes the first line from b, for example *2 or $5, and returns the number in this line. If the line is
// incomplete, the result is negative.
func header(b *[]byte) int {
	line, rest, whole := bytes.Cut(*b, []byte("\r\n"))
	*b = rest
	if !whole || len(line) == 0 {
		return -1
	}
	n, _ := resp.ParseInteger(line[1:])
	return int(n)
}
