package servers

import (
	"bytes"
	"slices"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/dbkey"
	"ringmain/internal/state/record"
	"ringmain/resp"
	"ringmain/router"
)

// sharedRecord is a loop's access to the record of a server that is out in a fleet. The record itself is in the refuges, see
// package record.
type sharedRecord struct {
	key  string
	next *addition // what SendRecords has yet to send, or nil
	// latest has the last pending addition of names on each connection, which may take further ones.
	latest map[*backend.Conn]*addition
	// known is replaced with each plan: if the loop has skipped plans, the record may have begun anew.
	known *confirmed
	// refusal is the error with which a server has refused a script of the record, or "".
	refusal string
}

// confirmed is what refuges have confirmed of a record. It spares them a script for each further use of a key.
type confirmed struct {
	names map[string]struct{} // results of dbkey.Name
	size  int                 // of names, in bytes
	limit int                 // for size
	void  bool                // the record is incomplete, and needs no more names
}

// maxConfirmed limits the confirmed names of a pool in one loop, in bytes. Names that are forgotten are just sent again.
const maxConfirmed = 4 << 20

func (c *confirmed) add(name string) {
	if _, has := c.names[name]; has {
		return
	}
	cost := len(name) + keyOverhead
	if c.size+cost > c.limit {
		clear(c.names)
		c.size = 0
	}
	if cost <= c.limit {
		c.names[name], c.size = struct{}{}, c.size+cost
	}
}

// addition is what a record needs for one or more requests of clients. It implements backend.Receiver.
type addition struct {
	to     *sharedRecord
	known  *confirmed    // as of the request
	names  []string      // results of dbkey.Name, all in one database
	reason string        // why the record becomes incomplete, or ""
	conn   *backend.Conn // its key in sharedRecord.latest, or nil
	sent   backend.Requirement
}

// followRecords keeps a sharedRecord for each server that the plan reroutes with a record. It reports whether the
// coordinator may now read a record, or has done so.
func (s *Set) followRecords(p *Plan) (ends bool) {
	recorded := len(slices.DeleteFunc(slices.Clone(p.Uses), func(use Use) bool { return !use.Recorded }))
	for slot, use := range p.Uses {
		server := int32(p.First + slot)
		ends = ends || s.records[server] != nil && (slot == p.Held || !use.Recorded)
		switch {
		case !use.Recorded:
			delete(s.records, server)
		case s.records[server] == nil:
			s.records[server] = &sharedRecord{key: record.Key(slot), latest: map[*backend.Conn]*addition{}}
		}
		if use.Recorded {
			s.records[server].known = &confirmed{names: map[string]struct{}{}, limit: maxConfirmed / recorded}
		}
	}
	return ends
}

// additionTo returns what SendRecords will send for a record.
func (s *Set) additionTo(r *sharedRecord) *addition {
	if r.next == nil {
		r.next = &addition{to: r, known: r.known}
		s.unsent = append(s.unsent, r)
	}
	return r.next
}

// recordShared keeps a name for SendRecords, unless the record is known not to need it.
func (s *Set) recordShared(r *sharedRecord, database int, key []byte) {
	name := dbkey.Name(database, key)
	if _, has := r.known.names[string(name)]; !has && !r.known.void {
		a := s.additionTo(r)
		a.names = append(a.names, string(name))
	}
}

// voidShared makes SendRecords mark the record of a server as incomplete, if a fleet keeps one.
func (s *Set) voidShared(owner int32, reason string) {
	if r := s.records[owner]; r != nil && !r.known.void {
		s.additionTo(r).reason = reason
	}
}

// SendRecords must follow the calls of RecordKey for a request, right before this request is sent on conn. slow is as for
// that request. In a fleet, the request then only succeeds if the record in the refuge has its keys, or is incomplete.
func (s *Set) SendRecords(conn *backend.Conn, slow bool) {
	for _, r := range s.unsent {
		a := r.next
		r.next = nil
		if r.refusal != "" {
			a.reason = record.Refused + r.refusal
		}
		if a.reason != "" {
			conn.Require(a, a.voidRequest(), slow)
		} else {
			a.send(conn, slow)
		}
	}
	s.unsent = s.unsent[:0]
}

// voidRequest returns the command that marks the record as incomplete.
func (a *addition) voidRequest() []byte {
	if a.to.refusal != "" { // without a script, for accounts that may not run any
		return resp.AppendCommand(nil, "SET", a.to.key, a.reason, "XX")
	}
	return resp.AppendCommand(nil, "EVAL", record.Void, "1", a.to.key, a.reason)
}

// send adds the names. A script costs the server ten times as much as a name, so they join one that has not left the loop yet. It is
// always sent as text: if a server had lost it, EVALSHA would cost all pending commands their connection.
func (a *addition) send(conn *backend.Conn, slow bool) {
	var buffer [256]byte
	keys := buffer[:0]
	for _, name := range a.names {
		keys = redcon.AppendBulkString(keys, dbkey.Key(name)) // each refuge has its own part
	}
	if b := a.to.latest[conn]; b != nil && b.known == a.known && b.sent.Extend(len(a.names), keys) {
		b.names = append(b.names, a.names...)
		return
	}
	head := [...]string{"EVAL", record.Add, "1", a.to.key}
	request := redcon.AppendArray(make([]byte, 0, len(record.Add)+len(keys)+128), len(head)+len(a.names))
	for _, word := range head {
		request = redcon.AppendBulkString(request, word)
	}
	if a.sent = conn.RequireExtensible(a, append(request, keys...), slow); a.sent != (backend.Requirement{}) {
		a.conn, a.to.latest[conn] = conn, a
	}
}

// end is called when the addition is no longer pending.
func (a *addition) end() {
	if a.to.latest[a.conn] == a {
		delete(a.to.latest, a.conn)
	}
}

// Reply implements backend.Receiver.
func (a *addition) Reply(_ uint64, b []byte, last bool) {
	const maxRefusal = 200
	a.end()
	switch {
	case resp.IsError(b):
		a.to.refusal = string(bytes.TrimSpace(b[1:min(len(b), maxRefusal)]))
	case !last:
	case a.reason != "":
		a.known.void = true
	default:
		for _, name := range a.names {
			a.known.add(name)
		}
	}
}

// Failed implements backend.Receiver. The request that follows fails with the connection, or still depends on the late reply.
func (a *addition) Failed(uint64, *backend.Failure) { a.end() }

// RecordKeys returns the keys of the records that the refuges of a pool have now. Only fleets have any.
func (s *Set) RecordKeys(pool router.Scope) (keys []string) {
	s.snapshot.EachOut(pool, func(server int32) {
		if r := s.records[server]; r != nil {
			keys = append(keys, r.key)
		}
	})
	return keys
}
