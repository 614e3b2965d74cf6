package api

import (
	"slices"
	"time"
)

// FleetState is what a member or standby knows about the members of its fleet.
type FleetState struct {
	// StoreAnswers is set if the topology.store has answered within the last seconds.
	StoreAnswers bool `json:"store_answers"`
	// Store is the setting topology.store.
	Store string `json:"store,omitempty"`
	// Expected is the number of members that run the store themselves, or 0 if other programs run it.
	Expected int `json:"expected,omitempty"`
	// MaxMembers is topology.max_members. With it, Standbys is the number of proxies that have lately stood by, and Standby is set if this
	// one does.
	MaxMembers int  `json:"max_members,omitempty"`
	Standbys   int  `json:"standbys,omitempty"`
	Standby    bool `json:"standby,omitempty"`
	// Members is sorted by name.
	Members []Member `json:"members"`
	// PasswordDifferences is sorted by member. A standby knows none.
	PasswordDifferences []PasswordDifference `json:"password_differences,omitempty"`
}

// HasMissedRotation reports whether any of the PasswordDifferences needs an operator.
func (f *FleetState) HasMissedRotation() bool {
	return slices.ContainsFunc(f.PasswordDifferences, func(d PasswordDifference) bool { return d.Missed })
}

// PasswordDifference says how the passwords of a member differ from those of others.
type PasswordDifference struct {
	Member string `json:"member"`
	Kind   string `json:"kind"`
	// Login names an account or a Sentinel listener. It is "" for RejectedByServers.
	Login string `json:"login,omitempty"`
	// Missed is set unless a step of a rotation may still be on its way to the member.
	Missed bool `json:"missed,omitempty"`
}

// The kinds of a PasswordDifference.
const (
	LacksPassword     = "lacks" // it refuses the password of another member
	KeepsPassword     = "keeps" // it accepts a second password, and another member does not
	RejectedByServers = "rejected"
)

// Member is a proxy that uses the store of a fleet.
type Member struct {
	Name  string `json:"name"`
	State string `json:"state"`
	// Self is set for this proxy, and Coordinator for the one that has made the plan in use.
	Self        bool `json:"self,omitempty"`
	Coordinator bool `json:"coordinator,omitempty"`
	// Release is the member's version.
	Release string `json:"release,omitempty"`
}

// SlowDisk is a slow disk of a member that runs the store.
type SlowDisk struct {
	// Member is its topology.raft.address, or "" if it is alone. Folder is its topology.raft.data.
	Member, Folder string
	// Sync is how long the disk takes to sync.
	Sync time.Duration
}

// UnwritableDisk is the disk of a member that is full, or fails otherwise.
type UnwritableDisk struct {
	// Member and Folder are as in SlowDisk.
	Member, Folder string
	// Cause is the operating system's error.
	Cause string
}

// The states of a Member. A silent one counts as gone after coordination.GoneAfter.
const (
	MemberLive    = "live"
	MemberSilent  = "silent"
	MemberGone    = "gone"
	MemberUnknown = "unknown" // the store does not answer
)
