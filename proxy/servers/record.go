package servers

import (
	"bytes"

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
	// known is replaced with each plan: if the loop has skipped plans, the record may have begun anew.
	known *confirmed
	// refusal is the error with which a server has refused a script of the record, or "".
	refusal string
}

// confirmed is what refuges have confirmed of a record. It spares them a script for each further use of a key.
type confirmed struct {
	names map[string]struct{} // results of dbkey.Name
	size  int                 // of names, in bytes
	void  bool                // the record is incomplete, and needs no more names
}

// maxConfirmed limits confirmed.size. Names that are forgotten are just sent again.
const maxConfirmed = 1 << 20

func (c *confirmed) add(name string) {
	if _, has := c.names[name]; has {
		return
	}
	cost := len(name) + keyOverhead
	if c.size+cost > maxConfirmed {
		clear(c.names)
		c.size = 0
	}
	if cost <= maxConfirmed {
		c.names[name], c.size = struct{}{}, c.size+cost
	}
}

// addition is what a record needs for one request of a client. It implements backend.Receiver.
type addition struct {
	to     *sharedRecord
	known  *confirmed // as of the request
	names  []string   // results of dbkey.Name, all in one database
	reason string     // why the record becomes incomplete, or ""
}

// followRecords keeps a sharedRecord for each server that the plan reroutes with a record. It reports whether the
// coordinator may now read a record, or has done so.
func (s *Set) followRecords(p *Plan) (ends bool) {
	for slot, use := range p.Uses {
		server := int32(p.First + slot)
		ends = ends || s.records[server] != nil && (slot == p.Held || !use.Recorded)
		switch {
		case !use.Recorded:
			delete(s.records, server)
		case s.records[server] == nil:
			s.records[server] = &sharedRecord{key: record.Key(slot)}
		}
		if use.Recorded {
			s.records[server].known = &confirmed{names: map[string]struct{}{}}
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
		conn.Require(a, a.request(), slow)
	}
	s.unsent = s.unsent[:0]
}

// request returns the command that adds the names, or marks the record as incomplete.
func (a *addition) request() []byte {
	key := a.to.key
	switch {
	case a.to.refusal != "": // without a script, for accounts that may not run any
		return resp.AppendCommand(nil, "SET", key, a.reason, "XX")
	case a.reason != "":
		return resp.AppendCommand(nil, "EVAL", record.Void, "1", key, a.reason)
	}
	head := [...]string{"EVAL", record.Add, "1", key}
	b := redcon.AppendArray(make([]byte, 0, len(record.Add)+256), len(head)+len(a.names))
	for _, word := range head {
		b = redcon.AppendBulkString(b, word)
	}
	for _, name := range a.names {
		_, key := dbkey.Split(name) // each refuge has its own part
		b = redcon.AppendBulkString(b, key)
	}
	return b
}

// Reply implements backend.Receiver.
func (a *addition) Reply(_ uint64, b []byte, last bool) {
	const maxRefusal = 200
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
func (*addition) Failed(uint64, *backend.Failure) {}

// RecordKeys returns the keys of the records that the refuges of a pool have now. Only fleets have any.
func (s *Set) RecordKeys(pool router.Scope) (keys []string) {
	s.snapshot.EachOut(pool, func(server int32) {
		if r := s.records[server]; r != nil {
			keys = append(keys, r.key)
		}
	})
	return keys
}
