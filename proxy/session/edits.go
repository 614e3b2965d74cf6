package session

import "ringmain/proxy/tenant"

// Edit returns the reply for the client. reply is the complete reply of the server, and is only valid during the
// call. The result can be a part of reply.
type Edit func(reply []byte) []byte

// editFunc is an Edit that gets the session, so that one function can serve all sessions.
type editFunc func(s *Session, reply []byte) []byte

// SetEdit replaces the Edit of a slot. edit may be nil.
func (s *Session) SetEdit(seq uint64, edit Edit) { s.replies.at(seq).edit = unbound(edit) }

// CurrentEdit returns the Edit for the reply to the current command, or nil.
func (s *Session) CurrentEdit() Edit { return s.bound(s.currentEdit) }

// SetCurrentEdit sets the Edit for the slots that are opened from now on. edit may be nil. guarded is set if the reply is from a
// script with a guard: unless this reply is an error, edit then only gets its beginning.
func (s *Session) SetCurrentEdit(edit Edit, guarded bool) {
	s.currentEdit = unbound(edit)
	s.guarded = guarded
}

// RemovePrefix is SetCurrentEdit with the Edit that removes the account's key_prefix from this kind of reply.
func (s *Session) RemovePrefix(reply tenant.Kind) { s.currentEdit = edits[reply] }

// bound returns an editFunc in a form that needs no session. edit may be nil.
func (s *Session) bound(edit editFunc) Edit {
	if edit == nil {
		return nil
	}
	return func(reply []byte) []byte { return edit(s, reply) }
}

// unbound is the reverse of Session.bound.
func unbound(edit Edit) editFunc {
	if edit == nil {
		return nil
	}
	return func(_ *Session, reply []byte) []byte { return edit(reply) }
}

// edits has an editFunc for each kind of reply. These functions remove the account's key_prefix from the keys in the
// reply. They use the session's current account, which cannot change while replies are pending.
var edits = func() (list [tenant.Kinds]editFunc) {
	for kind := tenant.AsIs + 1; int(kind) < tenant.Kinds; kind++ {
		list[kind] = func(s *Session, reply []byte) []byte { return s.tenant.Reply(kind, reply) }
	}
	return list
}()
