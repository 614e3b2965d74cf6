package session

import "ringmain/internal/command"

// IsBusy reports whether a request is among the writes that wait ahead of the switch of a move, see servers.Busy.
func (s *Session) IsBusy(cmd *command.Command, args [][]byte) bool {
	set := &s.Loop.Servers
	if !set.AnyBusy() || !cmd.MayWrite() {
		return false
	}
	for keys := cmd.KeyPositions(args); ; {
		i, ok := keys.Next()
		if !ok {
			return false
		}
		if set.IsBusy(cmd.Name, args[i], s.Place(args[i]).Server) && !s.IsQuorumKey(args[i]) {
			return true
		}
	}
}
