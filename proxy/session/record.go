package session

import (
	"bytes"

	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/locate"
)

// The owner of a rerouted key still has its old value, which must not come back once a client has replaced it, or has seen the key
// missing. So each key that is sent to a refuge is first recorded, and deleted when its owner returns.

// RecordKeys is called right before a command is sent to a refuge on conn.
func (s *Session) RecordKeys(conn *backend.Conn, cmd *command.Command, args [][]byte) {
	if !s.RecordCommand(cmd, args, s.Unproven) && s.Unproven { // the script runs with the anchored keys
		s.Loop.Servers.RecordUndeclared(s.Owner(nil))
	}
	s.Loop.Servers.SendRecords(conn, cmd.Slow)
}

// RecordCommand records the keys of a command, and reports whether it has any. unproven is as in scripts.Plan. SendRecords must follow.
func (s *Session) RecordCommand(cmd *command.Command, args [][]byte, unproven bool) (hasKeys bool) {
	keys := cmd.KeyPositions(args)
	for i, ok := keys.Next(); ok; i, ok = keys.Next() {
		if hasKeys = true; unproven {
			s.Loop.Servers.RecordUndeclared(s.Owner(args[i]))
		}
		s.RecordKey(args[i])
	}
	if locate.IsSort(cmd) {
		locate.FindPattern(args, func(pattern []byte) bool {
			if prefix, _, formsKeys := bytes.Cut(pattern, []byte("*")); formsKeys {
				s.Loop.Servers.RecordPattern(s.Owner(prefix))
			}
			return false
		})
	}
	return hasKeys
}

// RecordKey records one key. SendRecords must follow.
func (s *Session) RecordKey(key []byte) {
	s.Loop.Servers.RecordKey(s.Owner(key), s.client.Database, key)
}

// Owner returns the number of the server that has a key of the client while no server is out.
func (s *Session) Owner(key []byte) int32 { return s.Loop.Servers.Snapshot().Home(s.scope, key).Server }
