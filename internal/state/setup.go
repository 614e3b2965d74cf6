package state

import (
	"slices"

	"ringmain/internal/state/traits"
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
	// Copy is zero unless the server saves its data, and has been a replica.
	Copy Copy `json:"copy,omitzero"`
}

// Copy says whether a server's disk has its latest full copy. The server does not tell: its *first file* looks like any other rewrite.
type Copy struct {
	// Source is the run id of the primary that the server was last seen to follow, which had been asked for Count full copies by then.
	Source string `json:"source"`
	Count  int64  `json:"count,omitempty"`
	// Unsaved is set until the first file is complete. That takes the rewrite or the snapshot with the number Save, or a later one.
	Unsaved bool  `json:"unsaved,omitempty"`
	Save    int64 `json:"save,omitempty"`
}

// IsUnsaved reports whether the server at an address is the primary or an attached replica, and has yet to write its first file. r may
// be nil.
func (r *Replication) IsUnsaved(address string) bool {
	s := r.Setup(address)
	return s.Copy.Unsaved && (s.RunID == r.Primary || s.RunID == r.Replica(address).RunID)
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

// IsCertain reports whether a restart is known to make the server copy another one.
func (r SavedRole) IsCertain() bool { return r == RoleAtStart || r == RoleInFile }

// Danger returns sentences about a server with this role, without the subject of the first, or "" if the role is harmless.
func (r SavedRole) Danger() string {
	const harm = ", so a restart can replace its data by an older copy. "
	const restart = ", and restart it while it is a replica."
	const barred = "Unless that risk is accepted, no failover chooses it. "
	switch r {
	case RoleAtStart:
		return "was started with replicaof" + harm + barred + "Remove --replicaof from its arguments, or the line from its file" + restart
	case RolePerhapsAtStart:
		return "may have --replicaof among its arguments" + harm + "Remove that if it is there" + restart
	case RoleInFile:
		return "has replicaof in its file after CONFIG REWRITE" + harm + barred +
			"Permit CONFIG REWRITE for Ringmain's account (ringmain check --acl), which then makes it harmless. Or remove the line" + restart
	case RolePerhapsInFile:
		return "may have replicaof in its file after CONFIG REWRITE" + harm + "Remove that line if it is there" + restart
	}
	return ""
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
