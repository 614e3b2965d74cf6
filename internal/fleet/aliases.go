package fleet

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"ringmain/internal/config"
	"ringmain/internal/state"
	"ringmain/internal/topology/rerouting"
)

// A configuration can have a server of a cache at another address than the plan, such as its port for TLS. The proxy then connects to this
// *alias* in place of the plan's address, which may not work for it. DESIGN.md has the rules.

// aliases has addresses of this proxy's configuration, by those that the plan has for the same servers.
type aliases map[string]string

// next returns the aliases for a plan and the nodes in the configuration. An alias begins when it shows the process that the plan names,
// and outlasts a restart of that server.
func (known aliases) next(p *state.Plan, file []state.Listed, heard hearings) aliases {
	configured := make(map[string]bool, len(file))
	for _, own := range file {
		configured[own.Address] = true
	}
	found := aliases{}
	for _, s := range p.Servers {
		if s.Name == "" || configured[s.Address] {
			continue
		}
		alias := known[s.Address]
		if k := slices.IndexFunc(file, func(own state.Listed) bool { return runs(s, heard[own.Address]) }); k >= 0 {
			alias = file[k].Address
		}
		// One process must not count twice in a majority.
		isOtherNode := func(other state.Planned) bool {
			return other.Name != s.Name && (other.Address == alias || runs(other, heard[alias]))
		}
		if configured[alias] && !slices.ContainsFunc(p.Servers, isOtherNode) {
			found[s.Address] = alias
		}
	}
	return found
}

// runs reports whether an answer is from the process that the plan has for a server.
func runs(s state.Planned, h hearing) bool { return s.RunID != "" && s.RunID == h.runID }

// knownAliases returns the aliases in force, which must not be changed. Any goroutine may call it.
func (f *Fleet) knownAliases() aliases {
	if known := f.aliases.Load(); known != nil {
		return *known
	}
	return nil
}

// learnAliases updates the aliases for the follower's plan, before the event loops get that.
func (f *Fleet) learnAliases(ctx context.Context) {
	p, known := f.follower.Plan(), f.knownAliases()
	if p == nil || f.isDurable() {
		return
	}
	found := known.next(p, rerouting.ListOf(f.file()), f.heard)
	if maps.Equal(found, known) {
		return
	}
	f.aliases.Store(&found)
	f.host.SetAliases(ctx, found)
	for _, address := range slices.Sorted(maps.Keys(found)) {
		if found[address] != known[address] {
			f.log.Info("this proxy reaches a server of the plan at another address", "pool", f.pool, "address", address, "at", found[address])
			f.planConns.redial(ctx, address)
		}
	}
}

// naming gives the nodes of a cache's configuration the names that their servers have in the list in use, if both are named by addresses.
// So a server keeps its keys at a new address. The zero value changes no name.
type naming struct {
	used    []state.Listed
	aliases aliases
}

// namingIn returns the naming for a list in use. Any goroutine may call it.
func (f *Fleet) namingIn(used []state.Listed) naming {
	if f.isDurable() {
		return naming{}
	}
	return naming{used, f.knownAliases()}
}

// list returns a copy of the nodes in a configuration, with these names. It takes no name that another node has there.
func (n naming) list(file []state.Listed) []state.Listed {
	named := slices.Clone(file)
	for i, own := range file {
		k := slices.IndexFunc(n.used, func(s state.Listed) bool {
			return s.Weight > 0 && cmp.Or(n.aliases[s.Address], s.Address) == own.Address
		})
		if k < 0 || own.Name != own.Address {
			continue
		}
		if name := n.used[k].Name; config.CheckServer(name, name) == nil && state.Find(named, name) < 0 {
			named[i].Name = name
		}
	}
	return named
}

// layout is list for a layout.
func (n naming) layout(file state.Layout) state.Layout {
	file.Servers = n.list(file.Servers)
	return file
}

// checkInUse returns a Refusal if a list gives a server that is out the address of its alias. It could not keep its keys there.
func (known aliases) checkInUse(p *state.Plan, to []state.Listed) error {
	for _, s := range p.Servers {
		if alias := known[s.Address]; s.Weight > 0 && s.Down != "" && alias != "" && state.HasAddress(to, alias) {
			return state.Refused(fmt.Sprintf("node %q gets the address %s when it is back in use: it %s", s.Name, alias, s.Down))
		}
	}
	return nil
}
