package session

import "ringmain/internal/command"

// inSyncReads keeps a client's commands in order while replicas in sync answer some of them.
type inSyncReads struct {
	pending int32  // the reads that were sent to a replica, and are not complete
	next    uint32 // the lower bits of the number of the slot after the latest read for which BeginRead has agreed
}

// BeginRead is called before the slot for a command is opened. It reports whether a replica in sync may answer the command: it is a
// read, and only such reads are pending. A replica may lack a write that is not acknowledged yet.
func (s *Session) BeginRead(cmd *command.Command) bool {
	slot := uint32(s.replies.tail)
	if !cmd.OnReplica() || s.tx != nil || s.tracker != nil || !s.replies.empty() && slot != s.inSync.next {
		return false
	}
	s.inSync.next = slot + 1
	return true
}

// CountReplicaReads changes the number of pending reads that were sent to a replica in sync. The client's other commands wait until it
// is 0, because a read must not see a later write.
func (s *Session) CountReplicaReads(change int32) { s.inSync.pending += change }

// mayPassReads reports whether the current command may be sent although replicas have yet to answer earlier ones. If not, the session
// resumes when no reply is pending.
func (s *Session) mayPassReads() bool { return s.Last != nil && s.Last.OnReplica() || s.CaughtUp() }
