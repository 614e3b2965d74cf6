package move

import (
	"maps"
	"slices"

	"ringmain/internal/serverinfo"
	"ringmain/resp"
)

// copyFunctions gives the servers that join the libraries of the first giver. All others have got them from the clients.
func (c *Copier) copyFunctions() {
	if c.job.Embedded || len(c.givers) == 0 || !slices.ContainsFunc(c.takers, func(t *party) bool { return t.Joins }) {
		return
	}
	wanted := c.givers[0].libraries()
	for _, t := range c.takers {
		if !t.Joins || c.failure() != nil {
			continue
		}
		has := t.libraries()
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

// libraries returns the code of a server's libraries by name. It needs no permission unless INFO shows that there are some.
func (p *party) libraries() map[string]string {
	all := map[string]string{}
	count := p.info("memory").Count("number_of_libraries")
	if count == 0 {
		return all
	}
	p.send("FUNCTION", "LIST", "WITHCODE")
	list := p.next()
	if count == serverinfo.Unknown && resp.IsUnsupported(list.refusal()) {
		return all
	}
	for _, library := range p.check("FUNCTION LIST", list).list() {
		all[library.field("library_name").text()] = library.field("library_code").text()
	}
	return all
}
