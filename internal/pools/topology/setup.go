package topology

import (
	"strings"

	"ringmain/internal/pools/remote"
	"ringmain/internal/pools/state"
	"ringmain/internal/serverinfo"
)

// past is what a process shows of how it has got its role.
type past struct {
	runID, file string
	isReplica   bool
	// hasReplicated is set if it has ever received a stream, and attached if its masteruser is from Ringmain.
	hasReplicated, attached bool
	// orders counts the commands that change its role, and the others CONFIG REWRITE and ACL SAVE. If wasReset is set, calls are missing.
	orders, rewrites, aclSaves int64
	wasReset                   bool
	reset                      string // see resetIn
}

func readPast(ask remote.Asker) (past, error) {
	text, err := ask.Text("INFO", "server", "replication", "stats", "commandstats")
	if err != nil {
		return past{}, err
	}
	info := serverinfo.Info(text)
	p := past{
		runID: info.RunID(), file: info.Text("config_file"), isReplica: ReadProcess(text).Replica,
		orders:   info.Calls("replicaof") + info.Calls("slaveof") + info.Calls("failover"),
		rewrites: info.Calls("config|rewrite"), aclSaves: info.Calls("acl|save"), wasReset: info.Calls("config|resetstat") > 0,
		reset: resetIn(info),
	}
	p.hasReplicated = p.isReplica || info.Number("total_net_repl_input_bytes") > 0
	if p.file != "" && p.hasReplicated {
		var user string
		user, err = ask.Setting("masteruser")
		p.attached = strings.HasPrefix(user, replicaUser)
	}
	return p, err
}

// beganAsReplica reports whether no command has made the process a replica, and none has removed that role from its file.
func (p past) beganAsReplica() bool {
	if p.isReplica {
		return p.orders == 0
	}
	return p.hasReplicated && p.orders == 1 && p.rewrites == 0 // a single command has ended the replication
}

// setupAfter returns the setup once the server has shown its past. Call it before each change of the server's role.
func setupAfter(s state.Setup, p past) state.Setup {
	if s.RunID != p.runID {
		return state.Setup{Address: s.Address, RunID: p.runID, Role: p.roleAtFirstSight(), Rewrites: p.rewrites}
	}
	switch {
	case p.rewrites == 0 || p.rewrites == s.Rewrites:
	case p.isReplica && (p.attached || s.Role != state.RoleAtStart):
		s.Role = state.RoleInFile
	case p.isReplica:
	case s.Role == state.RoleAtStart || s.Role == state.RolePerhapsAtStart:
		s.Role = state.RolePerhapsAtStart
	default:
		s.Role = state.NoSavedRole
	}
	s.Rewrites = p.rewrites
	return s
}

func (p past) roleAtFirstSight() state.SavedRole {
	began := p.beganAsReplica() && !p.wasReset
	switch {
	case began && p.attached: // only CONFIG REWRITE puts that account into a file
		return state.RoleInFile
	case began:
		return state.RoleAtStart
	case p.rewrites > 0 && (p.isReplica || p.attached):
		return state.RolePerhapsInFile
	case p.rewrites > 0 && p.hasReplicated && p.orders == 1:
		return state.RolePerhapsAtStart
	}
	return state.NoSavedRole
}

// roleAfterRewrite returns the role that a CONFIG REWRITE by Ringmain would leave, or the same role if there must be none. It never adds
// replicaof to a file.
func roleAfterRewrite(r state.SavedRole, isReplica bool) state.SavedRole {
	switch {
	case isReplica && r == state.RoleInFile:
		return state.RoleDisarmed
	case isReplica, r == state.RoleAtStart:
		return r
	}
	return state.NoSavedRole
}

// FindSavedRole returns the saved role of the server at an address, by its statistics and the record in its marker. It needs no
// Controller, and changes nothing.
func FindSavedRole(ask remote.Asker, address string) (state.SavedRole, error) {
	found := examineServer(ask, address)
	if !found.answers() {
		return state.NoSavedRole, found.err
	}
	p, err := readPast(ask)
	if err != nil {
		return state.NoSavedRole, err
	}
	return setupAfter(found.record().Setup(address), p).Role, nil
}
