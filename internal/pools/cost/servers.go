package cost

import (
	"fmt"
	"slices"

	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/state/traits"
	"ringmain/internal/wording"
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
	Traits    traits.Traits
	// Clients has the other programs that are connected to it, and Proxies the Ringmains that do not take part in the change.
	Clients, Proxies []string
	// Scripts counts its scripts that this proxy cannot load elsewhere.
	Scripts int64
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

// Stays reports whether the server at an address keeps its keys in the pool, also if it gets another address.
func (c *Change) Stays(address string) bool {
	i := slices.IndexFunc(c.Before.Servers, func(s Server) bool { return s.Address == address })
	return i >= 0 && heirs(c.Before.Servers, c.After.Servers)[i] >= 0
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
		var others []traits.Server
		for _, old := range compared {
			others = append(others, traits.Server{Address: old.Address, Traits: old.Traits})
		}
		for _, weakness := range traits.Compare(traits.Server{Address: s.Address, Traits: s.Traits}, others...) {
			w.add(api.Cost{Kind: api.CostWeaker, Text: fmt.Sprintf("the new server %s at %s %s", s.Name, s.Address, weakness.Text)})
		}
	}
}

// uncomparedSettings adds the settings that weakerServers cannot compare. It names one server, because those of a provider are alike.
func (w *weighing) uncomparedSettings() {
	newcomers := w.newcomers()
	if len(newcomers) == 0 {
		return
	}
	for _, s := range slices.Concat(w.Before.Servers, newcomers) {
		if len(s.Traits.Hidden) > 0 {
			w.add(api.Cost{Kind: api.CostUncompared, Text: "the server at " + s.Address + " " + traits.Uncompared(s.Traits.Hidden)})
			return
		}
	}
}

// scripts adds the scripts that new servers will lack.
func (w *weighing) scripts() {
	var most int64
	for _, s := range w.Before.Servers {
		most = max(most, s.Scripts)
	}
	if most > 0 && len(w.newcomers()) > 0 {
		text := "its servers have " + wording.Count(int(most), "script") + " that this proxy has not seen, so EVALSHA can return NOSCRIPT " +
			"on the new ones. Most libraries then send the text again. If yours does not, repeat its SCRIPT LOAD through Ringmain."
		w.add(api.Cost{Kind: api.CostScripts, Text: text})
	}
}
