package peers

import (
	"strconv"
	"strings"
)

// Kind is the purpose of a connection, as far as its name tells.
type Kind uint8

// The values of Kind. The table kinds has their forms.
const (
	Foreign  Kind = iota // of an application, a tool or a backup, or without a name
	Sentinel             // of Redis Sentinel
	Unknown              // of a proxy, with an owner or a form that this release does not know
	Plain                // for commands and health checks, opened without a plan
	Badged               // for the health checks of a pool that is not managed
	Planned              // for clients' commands under a fleet's plan
	Control              // of a coordinator
	Copier               // copies keys, unless it is Control, or Plain with a version: see Identity.Copies
	Reader               // for health checks in a fleet, and for examining servers
	Notices              // for a look at the notices
	Joined               // for the health checks of a sidecar from URLs that follows a plan
	Plans                // on which a proxy of a fleet reads the plan
)

// Identity is what the name of a connection tells. Fields that the name lacks, or has in an invalid form, are zero.
type Identity struct {
	Kind Kind
	// Owner follows NamePrefix: an incarnation without version, FollowerName, or a result of ControlName. It is "" unless IsOurs.
	Owner string
	// Copies is set for all connections of the copier, whatever their kind.
	Copies bool

	Label Label // of Plain
	Badge Badge // of Badged
	// Moved is Plan.Moved when a Planned connection was opened, and so shows whether keys have moved since.
	Moved uint64
	// Term is that of Control, if HasTerm is set.
	Term    uint64
	HasTerm bool
	Words   Words // of Plans
}

// kinds has the forms of NamePrefix + owner + rest. The first row that fits decides. In rest, a final * stands for any text, which read gets.
var kinds = []struct {
	kind  Kind
	owner func(string) bool
	rest  string
	read  func(id *Identity, text string)
}{
	{Plain, isIncarnation, "", nil},
	{Plain, isIncarnation, ".*", func(id *Identity, text string) { id.Label = parseLabel(text) }},
	{Badged, isIncarnation, ":*", readBadge},
	{Planned, isIncarnation, "@*", readMoved},
	{Copier, isIncarnation, CopierSuffix, nil},
	{Control, IsCoordinator, "*", readTerm},
	{Reader, isFollower, "", nil},
	{Copier, isFollower, CopierSuffix, nil},
	{Joined, isFollower, JoinedName[len(ReaderName):], nil},
	{Plans, isFollower, ":*", readPlans},
	{Notices, func(owner string) bool { return owner == noticesOwner }, "", nil},
	{Unknown, isAny, ":*", readBadge},
	{Unknown, isAny, "@*", readMoved},
}

func isAny(string) bool { return true }

func isIncarnation(owner string) bool {
	return owner != "" && strings.Trim(owner, "0123456789abcdef") == ""
}

func isFollower(owner string) bool { return owner == FollowerName }

// Parse reads the name of any connection.
func Parse(name string) Identity {
	body, isOurs := strings.CutPrefix(name, NamePrefix)
	switch {
	case strings.HasPrefix(name, sentinelPrefix):
		return Identity{Kind: Sentinel}
	case !isOurs:
		return Identity{}
	}
	id := Identity{Kind: Unknown}
	id.Owner, id.Copies = strings.CutSuffix(body, CopierSuffix)
	if end := strings.IndexAny(id.Owner, ".:@"); end >= 0 {
		id.Owner = id.Owner[:end]
	}
	for _, row := range kinds {
		start, isOpen := strings.CutSuffix(row.rest, "*")
		if text, fits := strings.CutPrefix(body[len(id.Owner):], start); fits && (isOpen || text == "") && row.owner(id.Owner) {
			if id.Kind = row.kind; row.read != nil {
				row.read(&id, text)
			}
			break
		}
	}
	return id
}

func readBadge(id *Identity, text string) { id.Badge = parseBadge(text) }

func readMoved(id *Identity, text string) {
	if moved, err := strconv.ParseUint(text, 10, 64); err == nil {
		id.Moved = moved
	}
}

func readTerm(id *Identity, rest string) {
	term, err := strconv.ParseUint(id.Owner[len(ControlPrefix):], 10, 64)
	if err == nil && (rest == "" || rest == CopierSuffix) {
		id.Term, id.HasTerm = term, true
	}
}

func readPlans(id *Identity, text string) { id.Words = parseWords(text) }

// IsOurs reports whether the connection is from a Ringmain proxy.
func (id Identity) IsOurs() bool { return id.Kind != Foreign && id.Kind != Sentinel }

// Follows reports whether the connection is only used to read.
func (id Identity) Follows() bool {
	return id.Kind == Reader || id.Kind == Notices || id.Kind == Joined || id.Kind == Plans
}

// IsUnplanned reports whether a process has opened the connection without a plan.
func (id Identity) IsUnplanned() bool { return id.Kind == Plain || id.Kind == Badged }

// Process returns the name by which operators know the proxy, or "" if the connection does not tell its process.
func (id Identity) Process() string {
	if id.IsUnplanned() || id.Kind == Planned {
		return Name(id.Owner)
	}
	return ""
}
