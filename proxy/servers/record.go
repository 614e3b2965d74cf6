package servers

import (
	"bytes"
	"slices"

	"github.com/tidwall/redcon"

	"ringmain/internal/backend"
	"ringmain/internal/pools/record"
	"ringmain/resp"
	"ringmain/router"
)

// sharedRecord is a loop's access to the record of a server that is out in a fleet. The record itself is in the refuges, see
// package record. sharedRecord implements backend.Receiver.
type sharedRecord struct {
	key   string
	names []byte // the bulk strings that SendRecords has yet to send
	count int    // of names
	// undeclared is set once a script may have written undeclared keys.
	undeclared bool
	// refusal is the error with which a server has refused a script of the record, or "".
	refusal string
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
	}
	return ends
}

// recordShared keeps a name for SendRecords.
func (s *Set) recordShared(r *sharedRecord, name []byte) {
	if !slices.Contains(s.unsent, r) {
		s.unsent = append(s.unsent, r)
	}
	r.names, r.count = redcon.AppendBulk(r.names, name), r.count+1
}

// SendRecords must follow the calls of RecordWrite for a request, right before this request is sent on conn. slow is as for
// that request. In a fleet, the request then only succeeds if the record in the refuge has its keys, or is incomplete.
func (s *Set) SendRecords(conn *backend.Conn, slow bool) {
	for _, r := range s.unsent {
		conn.Require(r, r.request(), slow)
		r.names, r.count = nil, 0
	}
	s.unsent = s.unsent[:0]
}

// request returns the command that adds the unsent names, or marks the record as incomplete.
func (r *sharedRecord) request() []byte {
	switch {
	case r.refusal != "": // without a script, for accounts that may not run any
		return resp.AppendCommand(nil, "SET", r.key, record.Refused+r.refusal, "XX")
	case r.undeclared:
		return resp.AppendCommand(nil, "EVAL", record.Void, "1", r.key, record.Undeclared)
	}
	head := [...]string{"EVAL", record.Add, "1", r.key}
	b := redcon.AppendArray(make([]byte, 0, len(record.Add)+len(r.names)+128), len(head)+r.count)
	for _, word := range head {
		b = redcon.AppendBulkString(b, word)
	}
	return append(b, r.names...)
}

// Reply implements backend.Receiver.
func (r *sharedRecord) Reply(_ uint64, b []byte, _ bool) {
	const maxRefusal = 200
	if resp.IsError(b) {
		r.refusal = string(bytes.TrimSpace(b[1:min(len(b), maxRefusal)]))
	}
}

// Failed implements backend.Receiver. The write that follows fails with the connection, or still depends on the late reply.
func (*sharedRecord) Failed(uint64, *backend.Failure) {}

// RecordKeys returns the keys of the records that the refuges of a pool have now. Only fleets have any.
func (s *Set) RecordKeys(pool router.Scope) (keys []string) {
	s.snapshot.EachOut(pool, func(server int32) {
		if r := s.records[server]; r != nil {
			keys = append(keys, r.key)
		}
	})
	return keys
}
