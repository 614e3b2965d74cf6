package multi

import (
	"bytes"

	"ringmain/proxy/session"
	"ringmain/resp"
)

// lookups finds the hits and misses in a server's reply to EXEC while it passes. The zero value is ready.
type lookups struct {
	session.Tally
	framer   resp.Framer
	inArray  bool // the first line has passed
	command  int  // the index in Transaction.Queued to which the next element belongs
	elements int  // how many of that command's elements have passed
}

// add reads the next piece of the reply to tx.
func (l *lookups) add(tx *Transaction, b []byte) {
	if !l.inArray {
		_, b, l.inArray = bytes.Cut(b, []byte("\n"))
	}
	for len(b) > 0 && l.command < len(tx.Queued) {
		q := &tx.Queued[l.command]
		if l.elements == q.requests() {
			l.command, l.elements = l.command+1, 0
			continue
		}
		n, ended, err := l.framer.Scan(b)
		if err != nil { // the reply is no array
			l.command = len(tx.Queued)
			return
		}
		if session.LooksUp(q.Cmd) {
			l.Add(b[:n])
		}
		if b = b[n:]; ended {
			l.elements++
		}
	}
}

// looksUp reports whether a queued command has lookups.
func (tx *Transaction) looksUp() bool {
	for i := range tx.Queued {
		if session.LooksUp(tx.Queued[i].Cmd) {
			return true
		}
	}
	return false
}

// requests returns how many requests the server gets for a command, see execution.SendAgain.
func (q *Queued) requests() int {
	switch {
	case q.steps != nil:
		return len(q.steps.Requests)
	case q.Local() || q.deferred != nil:
		return 0
	}
	return 1
}

// countLookups counts the lookups of an execution, whose client has got its reply in the slot seq.
func (x *execution) countLookups(seq uint64) {
	if x.lookups != nil {
		x.s.CountLookups(seq, x.tx.Place.Server, x.lookups.Lookups())
	}
}
