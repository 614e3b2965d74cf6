package cost

import (
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/admin/api"
	"ringmain/internal/config"
)

// Unknown is a number of keys that a server has not told.
const Unknown = -1

// Server is a server of a pool, with what it has said. Zero values are unknown, except in Keys.
type Server struct {
	Name, Address string
	Down          bool
	RunID         string
	// Histories has its replication id, and that of the primary that it has replaced.
	Histories []string
	Keys      int64 // those of clients
	Saving    Saving
	// Policy is its maxmemory-policy, or noeviction if it has no maxmemory.
	Policy string
	// Events is its notify-keyspace-events.
	Events *string
	// Clients has the other programs that are connected to it, and Proxies the Ringmains that do not take part in the change.
	Clients, Proxies []string
	// Scripts counts its scripts that this proxy cannot load elsewhere.
	Scripts int64
}

// Saving says what a server keeps on its disk. Larger values lose less in a restart.
type Saving uint8

const (
	SavesNothing Saving = 1 + iota
	SavesSnapshots
	savesNoLog // the server does not tell whether it saves snapshots
	SavesLogUnsynced
	SavesLog
	SavesLogAlways
)

// String returns a clause about a server.
func (s Saving) String() string {
	return [...]string{
		SavesNothing:     "saves nothing",
		SavesSnapshots:   "saves only snapshots",
		savesNoLog:       "has no append-only file",
		SavesLogUnsynced: "has an append-only file with appendfsync no",
		SavesLog:         "has an append-only file",
		SavesLogAlways:   "has an append-only file with appendfsync always",
	}[s]
}

// is reports whether two entries are the same server. If an address is not known, the name decides.
func (s Server) is(other Server) bool {
	switch {
	case s.Name == "" || other.Name == "":
		return false
	case s.Address == "" || other.Address == "":
		return s.Name == other.Name
	}
	return config.NormalAddress(s.Address) == config.NormalAddress(other.Address) || s.RunID != "" && s.RunID == other.RunID
}

// hasCopyOf reports whether a server has been a replica of an old one, or takes its name and brings data.
func (s Server) hasCopyOf(old Server) bool {
	return len(old.Histories) > 0 && slices.Contains(s.Histories, old.Histories[0]) || s.Name == old.Name && s.Keys > 0
}

// heirs returns for each server before a change the index of the one that has its keys afterwards without a move, or -1.
func heirs(before, after []Server) []int {
	list := make([]int, len(before))
	for i, old := range before {
		list[i] = slices.IndexFunc(after, old.is)
		if list[i] < 0 && old.Name != "" {
			list[i] = slices.IndexFunc(after, func(s Server) bool { return s.hasCopyOf(old) && !slices.ContainsFunc(before, s.is) })
		}
	}
	return list
}

// Keeps returns a function that reports whether a key of a server before the change, given by its index, is also at its place in
// the side after.
func Keeps(before, after Side) func(server int, key []byte) bool {
	heirs := heirs(before.Servers, after.Servers)
	return func(server int, key []byte) bool {
		return after.Owner != nil && before.Database == after.Database && heirs[server] >= 0 && heirs[server] == after.Owner(key)
	}
}

// outsiders adds the clients and proxies that use the servers past the pool.
func (w *weighing) outsiders() {
	servers := w.givers()
	if w.Claims {
		servers = w.Before.Servers
	}
	var clients, proxies []string
	for _, s := range servers {
		for _, client := range s.Clients {
			clients = append(clients, client+" on "+s.Name)
		}
		proxies = append(proxies, s.Proxies...)
	}
	if len(clients) > 0 {
		text := "other clients connect to its servers directly. They do not follow keys that move, and their writes can be lost."
		if w.moved == 0 {
			text = "other clients connect to its servers directly, so keys there may be theirs."
		}
		w.add(api.Cost{Kind: api.CostOutsiders, Text: text, Detail: "They are " + some(clients) + "."})
	}
	slices.Sort(proxies)
	if proxies = slices.Compact(proxies); len(proxies) > 0 {
		text := "other proxies write to its servers past this one, and do not follow this change: give them the same configuration, or stop them."
		w.add(api.Cost{Kind: api.CostOutsiders, Text: text, Detail: "They are " + some(proxies) + "."})
	}
}

// weakerServers adds the new servers that protect keys less than the servers whose keys they get.
func (w *weighing) weakerServers() {
	olds := slices.DeleteFunc(slices.Clone(w.Before.Servers), func(s Server) bool { return s.Name == "" })
	for _, s := range w.newcomers() {
		compared := olds
		if i := slices.IndexFunc(olds, func(old Server) bool { return old.Name == s.Name }); i >= 0 {
			compared = olds[i : i+1]
		}
		for _, compare := range []func(s, old Server) string{savesLess, evictsMore, announcesLess} {
			for _, old := range compared {
				if text := compare(s, old); text != "" {
					w.add(api.Cost{Kind: api.CostWeaker, Text: fmt.Sprintf("the new server %s at %s %s", s.Name, s.Address, text)})
					break
				}
			}
		}
	}
}

func savesLess(s, old Server) string {
	if s.Saving == 0 || s.Saving >= old.Saving || old.Saving == savesNoLog {
		return ""
	}
	return fmt.Sprintf("%v, but %s %v. So a restart loses more: set appendonly, appendfsync and save as there.", s.Saving, old.Address, old.Saving)
}

func evictsMore(s, old Server) string {
	rank := func(policy string) int {
		kind, _, _ := strings.Cut(policy, "-")
		return slices.Index([]string{"noeviction", "volatile", "allkeys"}, kind)
	}
	if rank(old.Policy) < 0 || rank(s.Policy) <= rank(old.Policy) {
		return ""
	}
	than := "never evicts"
	if rank(old.Policy) > 0 {
		than = "only evicts keys with a TTL"
	}
	return fmt.Sprintf("evicts keys when it is full (maxmemory-policy %s), but %s %s.", s.Policy, old.Address, than)
}

func announcesLess(s, old Server) string {
	if s.Events == nil || old.Events == nil {
		return ""
	}
	classes := strings.NewReplacer("A", "g$lshzxetd")
	has, had := classes.Replace(*s.Events), classes.Replace(*old.Events)
	if !strings.ContainsAny(had, "KE") || !strings.ContainsFunc(had, func(class rune) bool { return !strings.ContainsRune(has, class) }) {
		return ""
	}
	return fmt.Sprintf("has notify-keyspace-events %q, but %s has %q. So subscribers miss notifications.", *s.Events, old.Address, *old.Events)
}

// scripts adds the scripts that new servers will lack.
func (w *weighing) scripts() {
	var most int64
	for _, s := range w.Before.Servers {
		most = max(most, s.Scripts)
	}
	if most > 0 && len(w.newcomers()) > 0 {
		text := "its servers have " + config.Count(int(most), "script") + " that this proxy has not seen, so EVALSHA can return NOSCRIPT " +
			"on the new ones. Most libraries then send the text again. If yours does not, repeat its SCRIPT LOAD through Ringmain."
		w.add(api.Cost{Kind: api.CostScripts, Text: text})
	}
}
