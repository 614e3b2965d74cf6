package fleet

import (
	"context"
	"maps"
	"slices"

	"ringmain/internal/backend"
	"ringmain/internal/ioloop"
	"ringmain/internal/pace"
	"ringmain/internal/remote/erase"
	"ringmain/internal/state"
	"ringmain/resp"
)

// This file reads and writes this proxy's entries in the rosters. All but leave must be called on the loop.

// maxRefusal limits the bytes of holder.refusal.
const maxRefusal = 200

// readAsHolder is readNotice, but also sets n.Standing and n.lacksRoster, and enters the roster if necessary. The roster is read before
// the notice: one that is lost later says nothing about the time of that notice.
func (a *planConns) readAsHolder(n *notice, conn *backend.Conn, done func(text string, reply []byte, f *backend.Failure)) {
	if _, n.Knew = a.holder.entryOn(n.address); n.Knew == nil {
		a.readNotice(n.address, conn, done)
		return
	}
	var shown string
	var epoch uint64 // of the connection that has shown it
	check := []string{"EXISTS", state.RosterKey}
	if a.entered[n.address] {
		check = []string{"HGET", state.RosterKey, a.holder.name}
	}
	send(conn, func(reply []byte, _ *backend.Failure) {
		entry, isEntry := resp.Bulk(reply)
		shown, epoch, a.entered[n.address] = string(entry), conn.Epoch(), isEntry
		n.lacksRoster = string(reply) == ":0\r\n"
		n.IsEntered = isEntry || n.lacksRoster
	}, check...)
	finish := func(text string, reply []byte, failure *backend.Failure) {
		n.IsEntered = n.IsEntered && conn.Epoch() == epoch
		done(text, reply, failure)
	}
	a.readNotice(n.address, conn, func(text string, reply []byte, failure *backend.Failure) {
		entry, mayEnter := a.entryFor(n.address, conn, text)
		switch {
		case !mayEnter || n.lacksRoster || shown == entry:
			finish(text, reply, failure)
		case n.IsEntered:
			a.writeEntry(conn, entry, func([]byte, *backend.Failure) {})
			finish(text, reply, failure)
		default:
			a.enter(n, conn, entry, func() {
				epoch = conn.Epoch()
				a.readNotice(n.address, conn, finish)
			})
		}
	})
}

// entryFor returns the entry for a server that has shown a notice. ok is false if the server may be another pool's.
func (a *planConns) entryFor(address string, conn *backend.Conn, notice string) (text string, ok bool) {
	entry, p := a.holder.entryOn(address)
	entry.Client = conn.ClientID()
	head, _ := state.HeadOf(notice)
	return entry.String(), p != nil && head.Fleet == entry.Fleet && head.RunID == conn.RunID()
}

func (a *planConns) writeEntry(conn *backend.Conn, entry string, done func([]byte, *backend.Failure)) {
	send(conn, done, "EVAL", state.EnterRoster, "1", state.RosterKey, a.holder.name, entry)
}

// enter enters a roster, or else deletes it, which only costs the coordinator its shortcut. It updates n, and then calls done.
func (a *planConns) enter(n *notice, conn *backend.Conn, entry string, done func()) {
	a.writeEntry(conn, entry, func(reply []byte, _ *backend.Failure) {
		if !resp.IsError(reply) {
			result, isAnswer := resp.Integer(reply)
			n.IsEntered, n.lacksRoster, a.entered[n.address] = isAnswer, isAnswer && result == 0, result == 1
			done()
			return
		}
		eraser := erase.Server{Send: func(args ...string) error {
			send(conn, func(reply []byte, _ *backend.Failure) {
				_, n.IsEntered = resp.Integer(reply)
				if text, isError := resp.ErrorText(reply); isError {
					a.holder.refusal.Store(new(string(text[:min(len(text), maxRefusal)])))
				}
				done()
			}, args...)
			return nil
		}}
		_ = eraser.Own(state.RosterKey) // only fails for other keys
	})
}

// eachEntered calls f for the servers that have shown an entry, and have a connection.
func (a *planConns) eachEntered(f func(address string, conn *backend.Conn)) {
	for _, address := range slices.Sorted(maps.Keys(a.servers)) {
		if a.entered[address] {
			if conn := a.servers[address].Conn(2, a.holder.database); conn.RunID() != "" {
				f(address, conn)
			}
		}
	}
}

// renewEntries writes the entries without waiting for the next request for the plan.
func (a *planConns) renewEntries() {
	a.eachEntered(func(address string, conn *backend.Conn) {
		if entry, ok := a.entryFor(address, conn, a.known[address].text); ok {
			a.writeEntry(conn, entry, func([]byte, *backend.Failure) {})
		}
	})
}

// leave removes the entries, and waits for the replies until ctx ends. The rosters keep their ids, so no permit may be used any more.
func (a *planConns) leave(ctx context.Context) {
	a.holder.follow(nil, false)
	ended, pending := make(chan struct{}), 1
	done := func([]byte, *backend.Failure) {
		if pending--; pending == 0 {
			close(ended)
		}
	}
	ioloop.PostWithRetry(ctx, a.loop, func() {
		a.eachEntered(func(_ string, conn *backend.Conn) {
			pending++
			send(conn, done, "HDEL", state.RosterKey, a.holder.name)
		})
		done(nil, nil)
	})
	a.world.Wait(ctx, pace.Never, ended)
}
