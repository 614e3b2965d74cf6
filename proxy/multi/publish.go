package multi

import (
	"bytes"

	"ringmain/internal/backend"
	"ringmain/proxy/session"
	"ringmain/router"
)

// Message is a queued PUBLISH or SPUBLISH.
type Message interface {
	// Prepare is called just before the transaction is sent to p, because the Edit for the reply depends on the current
	// subscriptions. If deferred is set, the server at p cannot publish the message, and there is no Edit.
	Prepare(p router.Place) (edit session.Edit, deferred bool)
	// Place selects the place for the message, and returns the Edit for the reply from there.
	Place() (router.Place, session.Edit)
	// Send sends the request to p, outside the transaction.
	Send(p router.Place, request []byte, to backend.Receiver)
}

// Sometimes, the server of a transaction cannot publish the transaction's messages: the subscriptions are in a
// different pool, or the shard channel belongs to another node of a Redis Cluster. Ringmain then sends the PUBLISH or
// SPUBLISH to the right server, after EXEC has succeeded. deferredPublish is such a command, and implements
// backend.Receiver for its reply.
type deferredPublish struct {
	x       *execution
	request []byte
	reply   []byte
	edit    session.Edit
}

// prepareMessages creates a deferredPublish for each message that the transaction's server cannot publish, and sets the
// Edits for the replies to the others. With deferAll, it defers all of them.
func (x *execution) prepareMessages(deferAll bool) {
	for i := range x.tx.Queued {
		q := &x.tx.Queued[i]
		if q.Publish == nil {
			continue
		}
		if !deferAll {
			if edit, deferred := q.Publish.Prepare(x.tx.Place); !deferred {
				q.Edit = edit
				continue
			}
		}
		q.deferred = &deferredPublish{x: x, request: bytes.Clone(x.tx.Request(q))}
		x.deferred++
	}
}

// sendDeferred sends the deferred messages. It also sends them if the client has disconnected, because the transaction
// was executed.
func (x *execution) sendDeferred() {
	for i := range x.tx.Queued {
		if q := &x.tx.Queued[i]; q.deferred != nil {
			place, edit := q.Publish.Place()
			q.deferred.edit = edit
			q.Publish.Send(place, q.deferred.request, q.deferred)
		}
	}
}

// Reply implements backend.Receiver.
func (p *deferredPublish) Reply(_ uint64, b []byte, last bool) {
	p.reply = append(p.reply, b...)
	if last {
		p.reply = p.edit(p.reply)
		p.x.deferredDone()
	}
}

// Failed implements backend.Receiver. The error becomes part of the reply to EXEC.
func (p *deferredPublish) Failed(_ uint64, f *backend.Failure) {
	p.reply = f.AppendReply(nil)
	p.x.deferredDone()
}

// deferredDone completes the reply to EXEC when all deferred messages have their replies.
func (x *execution) deferredDone() {
	if x.deferred--; x.deferred == 0 {
		x.s.Reply(x.slot, nil, true)
	}
}
