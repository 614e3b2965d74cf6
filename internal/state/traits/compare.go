package traits

import (
	"fmt"
	"slices"
	"strings"
)

// Aspect is a respect in which servers are compared. The API shows its values.
type Aspect string

// The aspects, in the order of Compare.
const (
	Version       Aspect = "version"
	Modules       Aspect = "modules"
	Commands      Aspect = "commands"
	Databases     Aspect = "databases"
	SaveStatus    Aspect = "saving"
	Persistence   Aspect = "persistence"
	Eviction      Aspect = "eviction"
	MemoryLimit   Aspect = "memory"
	Notifications Aspect = "notifications"
	// ReplicaLimit is only in the results of CompareNode.
	ReplicaLimit Aspect = "replica_limit"
)

// Server is a server with its traits.
type Server struct {
	Address string
	Traits
}

// Weakness is a respect in which a server protects keys less than another one.
type Weakness struct {
	Address string
	Aspect  Aspect
	// Text has sentences, of which the first lacks its subject: the server.
	Text string
}

// comparisons has a function for each aspect, which returns the Text of a Weakness of s, or "".
var comparisons = []struct {
	aspect Aspect
	weaker func(s, other Server) string
}{
	{Version, isOlder},
	{Modules, lacksModules},
	{Commands, lacksCommands},
	{Databases, hasFewerDatabases},
	{SaveStatus, failsToSave},
	{Persistence, savesLess},
	{Eviction, evictsMore},
	{MemoryLimit, holdsLess},
	{Notifications, announcesLess},
}

// Compare returns the respects in which a server is weaker than any of the others.
func Compare(s Server, others ...Server) (list []Weakness) {
	for _, c := range comparisons {
		for _, other := range others {
			if text := c.weaker(s, other); text != "" {
				list = append(list, Weakness{s.Address, c.aspect, text})
				break
			}
		}
	}
	return list
}

// CompareNode compares each server of a node with the others, because each can get either role.
func CompareNode(servers []Server) (list []Weakness) {
	for i, s := range servers {
		list = append(list, Compare(s, slices.Concat(servers[:i], servers[i+1:])...)...)
		if k := slices.IndexFunc(servers, func(other Server) bool { return Misreads(s.Release, other.Release) }); k >= 0 {
			list = append(list, Weakness{s.Address, Version, Misreading(s.Release, servers[k].Release) + "."})
		}
		if s.LimitsReplica && len(servers) > 1 {
			text := "evicts keys or skips writes by itself when it is a full replica: set replica-ignore-maxmemory yes."
			list = append(list, Weakness{s.Address, ReplicaLimit, text})
		}
	}
	return list
}

func isOlder(s, other Server) string {
	if !s.isOlderThan(other.Traits) {
		return ""
	}
	return fmt.Sprintf("runs %s, which may lack commands of %s at %s: run one product and version on both, see \"Upgrade Redis\" in docs/durable.md.",
		s.Release, other.Release, other.Address)
}

func lacksModules(s, other Server) string {
	missing := s.MissingModules(other.Traits)
	if len(missing) == 0 || s.isOlderThan(other.Traits) { // a release can bring its own
		return ""
	}
	return fmt.Sprintf("lacks modules that %s has (%s): load them.", other.Address, some(missing))
}

func lacksCommands(s, other Server) string {
	missing := s.MissingCommands(other.Traits)
	if len(missing) == 0 || s.isOlderThan(other.Traits) || len(s.MissingModules(other.Traits)) > 0 {
		return ""
	}
	return fmt.Sprintf("lacks commands that %s has (%s): set rename-command as there.", other.Address, strings.ToUpper(some(missing)))
}

func hasFewerDatabases(s, other Server) string {
	if !s.LacksDatabase(other.Databases - 1) {
		return ""
	}
	return fmt.Sprintf("has fewer databases (%d) than %s (%d): set databases as there.", s.Databases, other.Address, other.Databases)
}

func failsToSave(s, other Server) string {
	if !s.SaveFails || other.SaveFails {
		return ""
	}
	return "cannot save its data: free its disk, or mend what its log names."
}

func savesLess(s, other Server) string {
	if s.Saving == 0 || s.Saving >= other.Saving || other.Saving == SavesNoLog {
		return ""
	}
	return fmt.Sprintf("%v, but %s %v. So a restart loses more: set appendonly, appendfsync and save as there.", s.Saving, other.Address, other.Saving)
}

func evictsMore(s, other Server) string {
	theirs := other.Memory.eviction()
	if theirs == evictsUnknown || s.Memory.eviction() <= theirs {
		return ""
	}
	than := "never evicts"
	if theirs == evictsVolatile {
		than = "only evicts keys with a TTL"
	}
	return fmt.Sprintf("evicts keys when it is full (maxmemory-policy %s), but %s %s. Set the policy as there.", s.Memory.Policy, other.Address, than)
}

func holdsLess(s, other Server) string {
	if !s.Memory.isSmallerThan(other.Memory) {
		return ""
	}
	than, cure := "no limit", "see that the keys fit, or set maxmemory as there"
	if other.Memory.Limit > 0 {
		than, cure = mebibytes(other.Memory.Limit), "set maxmemory as there"
	}
	return fmt.Sprintf("has a maxmemory of %s, but %s has %s. So it is full sooner: %s.",
		mebibytes(s.Memory.Limit), other.Address, than, cure)
}

func announcesLess(s, other Server) string {
	if s.Events == nil || other.Events == nil {
		return ""
	}
	classes := strings.NewReplacer("A", "g$lshzxetd")
	has, had := classes.Replace(*s.Events), classes.Replace(*other.Events)
	if !strings.ContainsAny(had, "KE") || !strings.ContainsFunc(had, func(class rune) bool { return !strings.ContainsRune(has, class) }) {
		return ""
	}
	return fmt.Sprintf("has notify-keyspace-events %q, but %s has %q. So subscribers miss notifications: set it as there.", *s.Events, other.Address, *other.Events)
}

func mebibytes(bytes int64) string { return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20)) }

// some joins the first names of a list.
func some(names []string) string {
	const shown = 3
	if len(names) > shown {
		names = append(slices.Clip(names[:shown]), "…")
	}
	return strings.Join(names, ", ")
}
