package proxy

// While Ringmain cannot execute a client's next commands yet, it reads up to maxReadAhead bytes of them. If the client
// sends more, Ringmain stops reading. Then it does not notice at once if the client disconnects.
const maxReadAhead = 1 << 20

// suspend keeps the session from executing commands until the pending reply has arrived.
func (s *Session) suspend() { s.suspended = true }

// resume lets the session execute commands again after suspend. It begins with the input that has arrived in the
// meantime.
func (s *Session) resume() {
	s.suspended, s.inBlockingCommand = false, false
	if s.gone {
		return
	}
	if s.backlog != nil {
		s.nextTurn()
		return
	}
	s.resuming = s.conn.Kept() > 0
	s.conn.Resume()
}

// limitReadAhead is called while the session is suspended. unprocessed is the number of bytes that have arrived from
// the client, but were not processed. If there are too many, Ringmain stops reading from the client.
func (s *Session) limitReadAhead(unprocessed int) {
	if unprocessed > maxReadAhead {
		s.conn.Pause()
	}
}

// caughtUp reports whether no reply is pending. If so, the next command can use another connection, because there is no
// earlier command that it could overtake. Otherwise, the session resumes when no reply is pending any more.
func (s *Session) caughtUp() bool {
	if s.replies.empty() {
		return true
	}
	s.waitsForReplies = true
	return false
}
