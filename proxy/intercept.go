package proxy

import "ringmain/internal/command"

// errKeyspace is the error if a monitor sends a command with keys. The text is from Redis, which treats monitors as
// replicas.
const errKeyspace = "ERR Replica can't interact with the keyspace"

// intercept is called before each command while there is a CLIENT PAUSE or a monitor. If handled is set, the command
// must not be executed now. If waits is also set, the session must try the command again later.
func (s *Session) intercept(cmd *command.Command, args [][]byte) (handled, waits bool) {
	if s.Monitoring() && (cmd.Replicated() || cmd.Flags&command.ReadOnly != 0) {
		s.AbortTransaction()
		s.Fail(errKeyspace)
		return true, false
	}
	waits = s.paused(cmd, args)
	return waits, waits
}
