package fanout

import (
	"slices"

	"ringmain/internal/command"
	"ringmain/proxy/scripts"
	"ringmain/proxy/session"
	"ringmain/resp"
)

// Script sends SCRIPT LOAD, EXISTS, FLUSH or KILL, or FUNCTION KILL, to every server of the session's pool.
func Script(s *session.Session, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if cmd.Policy == command.ScriptKill {
		return killScripts(s, cmd, r, size)
	}
	if forLocks(s, cmd, r.Args, size) {
		return true
	}
	places := s.Servers().Snapshot().UsedPlaces(s.Scope(), true)
	// If Ringmain stores the script, servers that are down need not get it now: Ringmain sends them the script before
	// its first call.
	kept := cmd.Policy == command.ScriptLoad && len(r.Args[2]) <= scripts.MaxBody
	if cmd.Policy == command.ScriptLoad && !kept {
		places = s.Servers().Snapshot().AllPlaces(s.Scope())
	}
	switch {
	case places.Count == 0:
		FailNoServers(s, places)
		return true
	case !s.AdmitsAll(places.Count, places.Place, size):
		return false
	case !kept && s.FailIfDown(places.Count, places.Place):
		return true
	}
	m := NewParts(s, s.OpenSlot(size), cmd, places, places.Count, places.Place)
	changeKeptScripts(s, cmd, r.Args)
	noteKeptScripts(s, m.Merge, r.Args, kept)
	if cmd.Policy == command.ScriptLoad {
		for script, i := s.Loop.Scripts.Peek(r.Args[2]), 0; i < places.Count; i++ {
			s.Loop.Scripts.LoadNotes(script, s.ConnTo(places.Place(i)))
		}
	}
	args := r.Args
	if cmd.Policy == command.ScriptExists {
		args = hideUnknownScripts(s, args)
	}
	m.Send(func(dst []byte, _ int) []byte { return resp.AppendCommand(dst, args...) })
	return true
}

// hideUnknownScripts returns the arguments of SCRIPT EXISTS for the servers. If EVALSHA will fail because Ringmain lacks the script, the
// client must not hear that it exists.
func hideUnknownScripts(s *session.Session, args [][]byte) [][]byte {
	args = slices.Clone(args)
	for i := 2; i < len(args); i++ {
		if s.Loop.Scripts.FindText(args[i]) == nil {
			args[i] = s.Checker().DigestToAsk(args[i])
		}
	}
	return args
}

// changeKeptScripts applies SCRIPT LOAD and FLUSH to the scripts that Ringmain itself stores, and ignores other commands. After the
// reply to a FLUSH, the caller must call scripts.Shared.Flushed.
func changeKeptScripts(s *session.Session, cmd *command.Command, args [][]byte) {
	switch {
	case cmd.Policy == command.ScriptLoad:
		if script := s.Loop.Scripts.Keep(args[2]); script != nil {
			s.Loop.Scripts.Shared.ClientLoads(script)
		}
	case cmd.Policy == command.ScriptFlush && validFlush(args[1:]):
		s.Loop.Scripts.Shared.Flush()
	}
}

// noteKeptScripts tells the merge which scripts of a SCRIPT LOAD or EXISTS Ringmain has, because Ringmain can load these on servers
// that lack them. kept is set if Ringmain stores the script of a LOAD.
func noteKeptScripts(s *session.Session, m *Merge, args [][]byte, kept bool) {
	switch m.Cmd.Policy {
	case command.ScriptLoad:
		m.How.Stored = append(m.How.Stored, kept)
	case command.ScriptExists:
		for _, digest := range args[2:] {
			m.How.Stored = append(m.How.Stored, s.Loop.Scripts.FindText(digest) != nil)
		}
		for i := range m.Parts {
			m.Parts[i].Keys = len(m.How.Stored) // for SCRIPT EXISTS, this is the number of scripts
		}
	case command.ScriptFlush:
		m.Complete = func(*Command) { s.Loop.Scripts.Shared.Flushed() }
	}
}

// killScripts sends SCRIPT KILL or FUNCTION KILL to all servers. It uses the connections that backend.Server.Control
// returns, because no scripts run there. On other connections, the command might have to wait until the script has
// ended. As in Redis, the command is only executed when the client's own earlier commands have their replies.
func killScripts(s *session.Session, cmd *command.Command, r *resp.Request, size int) (done bool) {
	if !s.CaughtUp() {
		return false
	}
	places := s.Servers().Snapshot().UsedPlaces(s.Scope(), true)
	if places.Count == 0 {
		FailNoServers(s, places)
		return true
	}
	m := NewParts(s, s.OpenSlot(size), cmd, places, places.Count, places.Place)
	request := resp.AppendCommand(nil, r.Args...)
	for part := range places.Count {
		s.Servers().Server(places.Place(part).Server).Control().Send(m.Merge, uint64(part), request, cmd.MayWrite(), cmd.Slow)
	}
	return true
}
