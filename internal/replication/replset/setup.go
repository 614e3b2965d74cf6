package replset

import "ringmain/internal/state"

// Past is what a process shows of how it has got its role.
type Past struct {
	// File is the path of its configuration file, or "".
	RunID, File string
	IsReplica   bool
	// HasReplicated is set if it has ever received a stream, and Attached if its masteruser is from Ringmain.
	HasReplicated, Attached bool
	// Orders counts the commands that change its role, and the others CONFIG REWRITE and ACL SAVE. If WasReset is set, calls are missing.
	Orders, Rewrites, ACLSaves int64
	WasReset                   bool
	// Reset is as in state.Counters.
	Reset string
}

// FollowsByItself reports whether the server's file seems to have a saved role, with a login that is not Ringmain's.
func (p Past) FollowsByItself() bool {
	return p.File != "" && !p.Attached && (p.beganAsReplica() || p.IsReplica && p.Rewrites > 0)
}

// SavedRole returns the saved role of the server, by its past and the record in its marker. found must be the result of Inspect.
func (p Past) SavedRole(found *Status) state.SavedRole {
	return setupAfter(found.record().Setup(found.Address), p).Role
}

// bars reports whether the process at an address may only be promoted by force, because of its saved role. r may be nil.
func (f Refusals) bars(r *state.Replication, address string) bool {
	setup := r.Setup(address)
	return f.SavedRole != "" && setup.Role.IsCertain() && setup.RunID == r.Replica(address).RunID
}

// beganAsReplica reports whether no command has made the process a replica, and none has removed that role from its file.
func (p Past) beganAsReplica() bool {
	if p.IsReplica {
		return p.Orders == 0
	}
	return p.HasReplicated && p.Orders == 1 && p.Rewrites == 0 // a single command has ended the replication
}

// setupAfter returns the setup once the server has shown its past. Call it before each change of the server's role.
func setupAfter(s state.Setup, p Past) state.Setup {
	if s.RunID != p.RunID {
		return state.Setup{Address: s.Address, RunID: p.RunID, Role: p.roleAtFirstSight(), Rewrites: p.Rewrites}
	}
	switch {
	case p.Rewrites == 0 || p.Rewrites == s.Rewrites:
	case p.IsReplica && (p.Attached || s.Role != state.RoleAtStart):
		s.Role = state.RoleInFile
	case p.IsReplica:
	case s.Role == state.RoleAtStart || s.Role == state.RolePerhapsAtStart:
		s.Role = state.RolePerhapsAtStart
	default:
		s.Role = state.NoSavedRole
	}
	s.Rewrites = p.Rewrites
	return s
}

func (p Past) roleAtFirstSight() state.SavedRole {
	began := p.beganAsReplica() && !p.WasReset
	switch {
	case began && p.Attached: // only CONFIG REWRITE puts that account into a file
		return state.RoleInFile
	case began:
		return state.RoleAtStart
	case p.Rewrites > 0 && (p.IsReplica || p.Attached):
		return state.RolePerhapsInFile
	case p.Rewrites > 0 && p.HasReplicated && p.Orders == 1:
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
