package move

import (
	"maps"
	"slices"

	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

// copyFunctions gives the servers that join the libraries of the first giver. All others have got them from the clients.
func (c *Copier) copyFunctions() {
	joining := slices.DeleteFunc(slices.Clone(c.takers), func(t *party) bool { return !t.Joins })
	if c.job.Embedded || len(c.givers) == 0 || len(joining) == 0 {
		return
	}
	found := libraries(append([]*party{c.givers[0]}, joining...))
	wanted := found[c.givers[0]]
	for _, t := range joining {
		if c.failure() != nil {
			return
		}
		has := found[t]
		for _, name := range slices.Sorted(maps.Keys(has)) {
			if _, stays := wanted[name]; !stays && t.loaded[name] { // a client has deleted it during the move
				t.do("FUNCTION", "DELETE", name)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(wanted)) {
			if has[name] == wanted[name] {
				continue
			}
			t.loaded[name] = true
			t.send("FUNCTION", "LOAD", "REPLACE", wanted[name])
			if refusal := t.result("FUNCTION LOAD"); refusal != "" {
				t.stop(Impossible("node %q does not take the library %.64q (%.160s): delete the library, or use a server that takes it", t.Name, name, refusal))
			}
		}
	}
}

// libraries returns the code of the libraries of servers by name. It needs no permission unless INFO shows that there are some.
func libraries(of []*party) map[*party]map[string]string {
	sendAll(of, "INFO", "memory")
	counts := map[*party]int64{}
	for _, p := range of {
		counts[p] = p.expectInfo().Count("number_of_libraries")
	}
	asked := slices.DeleteFunc(slices.Clone(of), func(p *party) bool { return counts[p] == 0 })
	sendAll(asked, "FUNCTION", "LIST", "WITHCODE")
	all := map[*party]map[string]string{}
	for _, p := range asked {
		list := p.next()
		if counts[p] == serverinfo.Unknown && resp.IsUnsupported(list.refusal()) {
			continue
		}
		all[p] = map[string]string{}
		for _, library := range p.check("FUNCTION LIST", list).list() {
			all[p][library.field("library_name").text()] = library.field("library_code").text()
		}
	}
	return all
}

// libraries is the function libraries for one server.
func (p *party) libraries() map[string]string { return libraries([]*party{p})[p] }
