package fanout

import (
	"sync"

	"github.com/tidwall/redcon"

	"ringmain/proxy/session"
	"ringmain/resp"
)

// merger merges the replies to the parts of a command. Long replies are emitted step by step, so that other clients
// need not wait. Each call of Begin starts a new merge. The zero value is ready for use.
type merger struct {
	emit    func([]byte)
	command Command
	parts   []Part

	nextKey int         // for Values: index in command.Order
	framer  resp.Framer // finds the end of the current element
	size    int         // how many bytes of it have been emitted
	keys    keyMerger   // for Arrays and Page
}

// bytesPerUnit converts the length of an element into units of work, see Step. In the time of one unit, the merger can
// find the end of an element, or copy about bytesPerUnit bytes.
const bytesPerUnit = 256

// Begin starts to merge the replies, and Step continues. Both call the function emit for each piece of the merged
// reply. The piece is only valid during this call. parts are in the order of their first keys, and belong to the
// merger until the reply is complete.
//
// If a part has failed, the whole reply is the error of the first part that failed. So a reply
// never mixes values and errors. If parts of a write were executed, or may have been, the error is
// UNCERTAIN and names the servers of these parts.
func (m *merger) Begin(emit func([]byte), cmd *Command, parts []Part) {
	*m = merger{emit: emit}
	if cmd.Kind == Killed {
		emitKilled(emit, parts)
		return
	}
	if cmd.Kind == Loaded && cmd.Stored[0] {
		parts = withoutBusy(parts)
	}
	if first := firstFailure(parts, cmd.Kind); first >= 0 {
		emit(redcon.AppendError(nil, failureOf(cmd, parts, first)))
		return
	}
	var line [32]byte
	switch cmd.Kind {
	case Values:
		n := len(cmd.Order)
		for _, more := range cmd.OrderRest {
			n += len(more)
		}
		emit(redcon.AppendArray(line[:0], n))
		for i := range parts { // remove the headers: stepValues needs only the elements
			_, parts[i].Reply[0], _ = resp.ArrayHeader(parts[i].Reply[0])
		}
		m.command, m.parts = *cmd, parts
	case Arrays:
		m.command = *cmd
		if last := len(parts) - 1; last > 0 && parts[last].Aside {
			parts = parts[:last]
		}
		m.keys = allKeys(parts)
	case Page:
		m.command = *cmd
		m.keys = scanPage(emit, cmd, &parts[0])
	default:
		emitShort(emit, cmd, parts)
	}
}

// emitShort emits replies that are usually short, in one step.
func emitShort(emit func([]byte), cmd *Command, parts []Part) {
	var line [32]byte
	switch cmd.Kind {
	case Sum:
		emit(redcon.AppendInt(line[:0], sumOf(parts)))
	case Random:
		emitRandom(emit, cmd, parts)
	case Same, Loaded:
		for _, piece := range parts[0].Reply {
			emit(piece)
		}
	case Union:
		emitUnion(emit, cmd, parts)
	case Patterns:
		emitPatterns(emit, cmd, parts)
	case Exist:
		emitExist(emit, cmd, parts)
	case Least:
		emitLeast(emit, parts)
	default:
		emit(redcon.AppendOK(line[:0]))
	}
}

// Step emits more of the merged reply, and reports whether this reply is complete. units limits the work of this
// call: each element takes one unit, or more if it is long.
func (m *merger) Step(units int) (done bool) {
	if m.parts != nil {
		b := batches.Get().(*batch)
		done = m.stepValues(b, units)
		b.flush(m.emit)
		batches.Put(b)
		return done
	}
	return m.keys.step(&m.command, m.emit, units)
}

// stepValues emits the elements in the order of the client's keys. It takes the element of each key from the reply
// to the part that has this key. Begin has checked that the replies have enough elements.
func (m *merger) stepValues(b *batch, units int) (done bool) {
	for cmd := &m.command; ; {
		for m.nextKey == len(cmd.Order) {
			if len(cmd.OrderRest) == 0 {
				return true
			}
			cmd.Order, cmd.OrderRest, m.nextKey = cmd.OrderRest[0], cmd.OrderRest[1:], 0
		}
		if units <= 0 {
			return false
		}
		p := &m.parts[cmd.Order[m.nextKey]]
		for len(p.Reply[0]) == 0 {
			p.Reply = p.Reply[1:]
		}
		n, ended, _ := m.framer.Scan(p.Reply[0])
		b.add(m.emit, p.Reply[0][:n])
		p.Reply[0] = p.Reply[0][n:]
		m.size += n
		if units -= 1 + n/bytesPerUnit; ended {
			if session.IsMiss(m.size) {
				p.misses++
			}
			m.nextKey, m.size = m.nextKey+1, 0
		}
	}
}

// batch joins short elements, which cost less to copy than to emit one by one.
type batch struct {
	used  int
	bytes [4 << 10]byte
}

var batches = sync.Pool{New: func() any { return new(batch) }}

// add emits a piece after the earlier ones, at the latest in the next flush.
func (b *batch) add(emit func([]byte), piece []byte) {
	if len(piece) > bytesPerUnit {
		b.flush(emit)
		emit(piece)
		return
	}
	if b.used+len(piece) > len(b.bytes) {
		b.flush(emit)
	}
	b.used += copy(b.bytes[b.used:], piece)
}

func (b *batch) flush(emit func([]byte)) {
	if b.used > 0 {
		emit(b.bytes[:b.used])
		b.used = 0
	}
}

// MergeAll merges the replies in one go.
func MergeAll(emit func([]byte), cmd *Command, parts []Part) {
	var m merger
	m.Begin(emit, cmd, parts)
	for !m.Step(1 << 30) {
	}
}
