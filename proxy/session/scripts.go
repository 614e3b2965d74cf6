package session

import (
	"ringmain/internal/backend"
	"ringmain/internal/command"
	"ringmain/proxy/scripts"
	"ringmain/resp"
)

// CallsScript reports whether a command is EVAL, EVALSHA, or the read-only form of one of them.
func CallsScript(cmd *command.Command) bool { return scripts.ByText(cmd) || scripts.ByDigest(cmd) }

// LoadScript sends SCRIPT LOAD on a connection.
func (l *Loop) LoadScript(script *scripts.Script, conn *backend.Conn) {
	l.KeepScratch(l.Scripts.Load(l.scratch[:0], script, conn))
}

// callsWithoutKeys reports whether a request calls a script or function without declaring keys, and the pool has
// several servers.
func (s *Session) callsWithoutKeys(cmd *command.Command, args [][]byte) bool {
	if !scripts.Runs(cmd.ID()) {
		return false
	}
	n, ok := resp.ParseInteger(args[2])
	return ok && n == 0 && s.Loop.Servers.Snapshot().AllPlaces(s.scope).Count > 1
}

// Scripts returns the digests of the scripts that the process can load on a new server. Any goroutine may call it.
func (p *Peers) Scripts() []string { return p.scripts.Digests() }
