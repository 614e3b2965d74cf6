package session

import (
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
)

// A read that was pending when its server fell silent may be the cause, and would then silence the next primary, too. But far more often,
// the server has simply died. So such a *suspect* is sent again, as a command that can take long: the health checks then excuse the
// silence that it causes. If even that is not enough, it fails.

// suspicion is what a keptRequest knows about its part in a silence.
type suspicion struct {
	mayKeepBusy, suspect bool
	sent                 time.Duration // the loop's runningTime when the command was executed, if mayKeepBusy is set
}

// MayKeepBusy reports whether a command only reads, and takes a time that depends on the data.
func MayKeepBusy(cmd *command.Command) bool {
	return cmd.Flags&(command.Fast|command.ReadOnly) == command.ReadOnly
}

// IsSlow reports whether the current command, which is cmd, must be sent as one that can take long.
func (s *Session) IsSlow(cmd *command.Command) bool { return cmd.Slow || s.RepeatsSuspect() }

// RepeatsSuspect reports whether the current command is a suspect that is being executed again.
func (s *Session) RepeatsSuspect() bool {
	return s.outage != nil && s.outage.repeated != nil && s.outage.repeated.suspect
}

// RepeatSuspect is called when the primary gets the suspect in a reply slot, after a replica has spent its time on it in vain.
func (s *Session) RepeatSuspect(seq uint64) {
	if k := s.replies.at(seq).kept; k != nil && k.mayKeepBusy {
		k.suspect = true
	}
}

// examine is called when an outage has failed the command, which has been pending for the given time. running leaves out the loop's
// stalls, which alone make no read guilty, but do not earn it a third attempt. It reports whether the command must not be sent again.
func (k *keptRequest) examine(pending, running time.Duration) (guilty bool) {
	if !k.mayKeepBusy || pending < SlowCommand {
		return false
	}
	guilty = running >= k.options.Slow || k.suspect && pending >= k.options.Request
	k.suspect = true
	return guilty
}

// guiltyReply returns the error for a read that is not sent again. failure is the error of its latest attempt. It is no CLUSTERDOWN,
// and the connection stays open, because libraries would otherwise repeat the read themselves. In a cache, other servers would
// then get it with other data, so it keeps its error.
func guiltyReply(failure string, cache bool) []byte {
	if cache {
		return redcon.AppendError(nil, failure)
	}
	return redcon.AppendError(nil, "ERR this read may be what keeps its server from answering, so it is not sent again: "+
		"read less at once, or raise timeouts.slow ("+failure+")")
}
