package topology

import (
	"slices"
	"strings"

	"ringmain/internal/pools/traits"
	"ringmain/internal/serverinfo"
)

// A server whose file or arguments have replicaof copies that other server when it restarts, even if it has become the primary since.
// No command shows the file or the arguments, so this file concludes such a *saved role* from the server's statistics.

// Setup is what the record remembers about the configuration of a server, because the server will not show it later.
type Setup struct {
	Address string    `json:"address"`
	RunID   string    `json:"run_id"`
	Role    SavedRole `json:"role,omitempty"`
	// Rewrites is how many calls of CONFIG REWRITE Role accounts for.
	Rewrites int64 `json:"rewrites,omitempty"`
	// Suspended has the settings that the server had when Ringmain switched its eviction off, until somebody changes one.
	Suspended traits.Memory `json:"suspended,omitzero"`
}

// IsSuspended reports whether Ringmain has switched the server's eviction off.
func (s Setup) IsSuspended() bool { return s.Suspended.Policy != "" }

// SavedRole says whether a server will start as a replica.
type SavedRole string

// The saved roles.
const (
	NoSavedRole SavedRole = ""
	// RoleAtStart is from the arguments, or from a file that a person has written. Ringmain changes neither.
	RoleAtStart SavedRole = "start"
	// RolePerhapsAtStart is RoleAtStart after CONFIG REWRITE on a primary, which removes a line, but no argument.
	RolePerhapsAtStart SavedRole = "argument"
	// RoleInFile is from CONFIG REWRITE on a replica. RolePerhapsInFile is for a call when no controller has seen the server's role.
	RoleInFile        SavedRole = "file"
	RolePerhapsInFile SavedRole = "perhaps"
	// RoleDisarmed is in the file with a password that no server accepts.
	RoleDisarmed SavedRole = "disarmed"
)

// Danger returns sentences about a server with this role, without the subject of the first, or "" if the role is harmless.
func (r SavedRole) Danger() string {
	const harm = ", so a restart can replace its data by an older copy. "
	const restart = ", and restart it while it is a replica."
	switch r {
	case RoleAtStart:
		return "was started with replicaof" + harm + "Remove --replicaof from its arguments, or the line from its file" + restart
	case RolePerhapsAtStart:
		return "may have --replicaof among its arguments" + harm + "Remove that if it is there" + restart
	case RoleInFile:
		return "has replicaof in its file after CONFIG REWRITE" + harm +
			"Permit CONFIG REWRITE for Ringmain's account (ringmain check --acl), which then makes it harmless. Or remove the line" + restart
	case RolePerhapsInFile:
		return "may have replicaof in its file after CONFIG REWRITE" + harm + "Remove that line if it is there" + restart
	}
	return ""
}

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

func (ask Asker) past() (past, error) {
	text, err := ask.text("INFO", "server", "replication", "stats", "commandstats")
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
		user, err = ask.setting("masteruser")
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

// after returns the setup once the server has shown its past. Call it before each change of the server's role.
func (s Setup) after(p past) Setup {
	if s.RunID != p.runID {
		return Setup{Address: s.Address, RunID: p.runID, Role: p.roleAtFirstSight(), Rewrites: p.rewrites}
	}
	switch {
	case p.rewrites == 0 || p.rewrites == s.Rewrites:
	case p.isReplica && (p.attached || s.Role != RoleAtStart):
		s.Role = RoleInFile
	case p.isReplica:
	case s.Role == RoleAtStart || s.Role == RolePerhapsAtStart:
		s.Role = RolePerhapsAtStart
	default:
		s.Role = NoSavedRole
	}
	s.Rewrites = p.rewrites
	return s
}

func (p past) roleAtFirstSight() SavedRole {
	began := p.beganAsReplica() && !p.wasReset
	switch {
	case began && p.attached: // only CONFIG REWRITE puts that account into a file
		return RoleInFile
	case began:
		return RoleAtStart
	case p.rewrites > 0 && (p.isReplica || p.attached):
		return RolePerhapsInFile
	case p.rewrites > 0 && p.hasReplicated && p.orders == 1:
		return RolePerhapsAtStart
	}
	return NoSavedRole
}

// afterRewrite returns the role that a CONFIG REWRITE by Ringmain would leave, or the same role if there must be none. It never adds
// replicaof to a file.
func (r SavedRole) afterRewrite(isReplica bool) SavedRole {
	switch {
	case isReplica && r == RoleInFile:
		return RoleDisarmed
	case isReplica, r == RoleAtStart:
		return r
	}
	return NoSavedRole
}

// Setup returns the entry for the server at an address, or one with only the address. r may be nil.
func (r *Replication) Setup(address string) Setup {
	if r != nil {
		if k := slices.IndexFunc(r.Setups, func(s Setup) bool { return s.Address == address }); k >= 0 {
			return r.Setups[k]
		}
	}
	return Setup{Address: address}
}

// FindSavedRole returns the saved role of the server at an address, by its statistics and the record in its marker. It needs no
// Controller, and changes nothing.
func FindSavedRole(ask Asker, address string) (SavedRole, error) {
	found := ask.examine(address)
	if !found.answers() {
		return NoSavedRole, found.err
	}
	p, err := ask.past()
	if err != nil {
		return NoSavedRole, err
	}
	return found.record().Setup(address).after(p).Role, nil
}
