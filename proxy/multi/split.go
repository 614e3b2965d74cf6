package multi

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/internal/consensus/misfit"
	"ringmain/proxy/fanout"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/resp"
	"ringmain/router"
)

// ErrInPart begins the error for a split transaction that has failed at one place, and may have written at another.
const ErrInPart = "UNCERTAIN the transaction was or may have been executed in part, on "

var execCommand = command.ByName([]byte("exec"))

// execSpread executes EXEC for a transaction whose keys may be at several places.
func execSpread(s Client, size int) (done bool) {
	tx := s.Transaction()
	switch d := divide(s, tx); {
	case d == nil:
		End(s)
		s.Fail(ErrKeysMoved)
	case len(d.places) == 1:
		tx.setPlace(d.places[0], s.Servers().Snapshot())
		tx.spread = false
		return execWhole(s, size)
	case len(tx.forPool) > 0:
		tx.noteForPool(s)
		End(s)
		s.Fail(cmp.Or(tx.checkPool(s), errElsewhere(s, tx.Queued[tx.forPool[0]].Cmd)))
	case d.refused: // since a reload
		End(s)
		s.Fail(resp.TextCrossSlot)
	case slices.ContainsFunc(d.parts, func(part *Transaction) bool { return part.leavesRefuge(s) }):
		s.NoteRefused(misfit.LeavesRefuge, execCommand, nil)
		End(s)
		s.Fail(scripts.ErrLeavesRefuge)
	case !d.ready(s, tx):
		return false
	case s.FailIfDown(len(d.parts), d.place), tx.Writes && s.FailIfRefused(len(d.parts), d.place):
		End(s)
	default:
		sendSplit(s, d, size)
	}
	return true
}

func (d *division) place(part int) router.Place { return d.parts[part].Place }

// ready reports whether all parts of tx can be sent now. If not, EXEC must wait.
func (d *division) ready(s Client, tx *Transaction) bool {
	for _, part := range d.parts {
		if (part.Waits() || part.isHuge(s)) && !s.CaughtUp() || part.Place.HashSlot != 0 && !s.Redirects().InOrder(part.Place) {
			return false
		}
	}
	return s.AdmitsAll(len(d.parts), d.place, len(tx.Raw))
}

// split is a transaction whose parts have been sent. A fanout.Merge collects their replies.
// The slot of whole gets the reply that one server would have sent, and whole adds those of local commands and messages.
type split struct {
	whole   *execution // sends only the messages
	parts   []*execution
	sources []source
}

// sendSplit sends each part as a transaction of its own.
func sendSplit(s Client, d *division, size int) {
	tx := s.Transaction()
	t := &split{whole: newExecution(s, tx, s.Session), sources: d.sources}
	conns := make([]*backend.Conn, len(d.parts)) // chosen first, because sending can end the session
	for i, part := range d.parts {
		if conns[i] = s.ConnTo(part.Place); part.isHuge(s) {
			conns[i] = part.connForHuge(s)
			s.Suspend()
		}
		if part.Waits() {
			tx.Place = part.Place
			limitWaits(s, tx, conns[i])
		}
	}
	showQueued(s, tx)
	t.whole.prepareMessages(true)
	t.whole.openSlot(size)
	tx.Raw = nil
	m := fanout.NewMerge(s.Session, t.whole.slot, execCommand, len(d.parts))
	m.Instead = t.reply
	m.Finish = t.finish
	for i, part := range d.parts {
		x := newExecution(s, part, m)
		x.slot, x.isPart = uint64(i), true
		t.parts = append(t.parts, x)
		m.AddPart(s.Servers().Server(part.Place.Server).Name(), len(part.Queued))
		x.announce(conns[i])
		x.Send(conns[i])
	}
}

// finish completes the reply to EXEC. The messages are only published if all parts were executed.
func (t *split) finish() {
	for _, x := range t.parts {
		x.countLookups(t.whole.slot)
	}
	t.whole.finish(!slices.ContainsFunc(t.parts, func(x *execution) bool { return !x.executed() }))
}

// reply returns the replies of all parts as one array in the order of the commands, or an error if a part has failed.
func (t *split) reply(parts []fanout.Part) []byte {
	rest, size := make([][]byte, len(parts)), 0 // the elements that are left of each part's reply
	for i := range parts {
		rest[i] = t.parts[i].elements(&parts[i])
		size += len(rest[i])
	}
	if text := t.failure(parts); text != "" {
		return redcon.AppendError(nil, text)
	}
	next := func(part int32) (element []byte) {
		element, rest[part], _ = resp.Element(rest[part]) // their number has been checked
		return element
	}
	out := redcon.AppendArray(make([]byte, 0, size+maxHead), len(t.sources))
	for _, from := range t.sources {
		p := from.pieces
		if p == nil {
			out = append(out, next(from.part)...)
			continue
		}
		replies := make([]fanout.Part, len(p.parts))
		for i, part := range p.parts {
			replies[i] = fanout.Part{Node: parts[part].Node, Keys: len(p.keys[i]), Reply: [][]byte{next(part)}}
		}
		fanout.MergeAll(func(b []byte) { out = append(out, b...) }, &p.how, replies)
	}
	return out
}

// elements returns the replies to the commands of a part, one after the other. If there are none, it sets p.Failure.
func (x *execution) elements(p *fanout.Part) []byte {
	if p.Failure == "" {
		reply := bytes.Join(p.Reply, nil)
		if x.queueError != nil {
			reply = x.explainAbort(reply)
		}
		if n, elements, ok := resp.ArrayHeader(reply); ok && n == p.Keys {
			return elements
		}
		p.Failure, p.Uncertain = session.ErrMismatch, x.tx.Writes
		if text, ok := resp.ErrorText(reply); ok {
			p.Failure, p.Uncertain = string(text), x.tx.Writes && x.noMulti
		}
	}
	x.head = nil // no messages are published
	return nil
}

// failure returns the error for the whole transaction, or "" if all parts have succeeded.
func (t *split) failure(parts []fanout.Part) string {
	var failed *fanout.Part
	var written []string // the servers that have executed writes, or may have
	for i := range parts {
		p := &parts[i]
		if p.Failure != "" && (failed == nil || p.Unconfirmed) { // the client must hear that a part may still be executed
			failed = p
		}
		if (p.Uncertain || p.Failure == "" && t.parts[i].tx.Writes) && !slices.Contains(written, p.Node) {
			written = append(written, p.Node)
		}
	}
	switch {
	case failed == nil:
		return ""
	case len(written) == 0:
		return failed.Failure
	}
	return ErrInPart + strings.Join(written, ", ") + ": " + failed.Failure
}
