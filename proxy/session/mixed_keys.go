package session

import "ringmain/proxy/scripts"

// Checker returns what checks the client's keys for the current command.
func (s *Session) Checker() scripts.Checker {
	return scripts.Checker{Finder: s.Finder(), Strict: s.Loop.StrictKeys, Lenient: s.Loop.UndeclaredKeys,
		Split: s.Loop.SplitTransactions, Counter: &s.Loop.mixedCounter, Client: s}
}

// MixedKeys returns the requests since the start that strict_keys would have refused. unchecked has the scripts and
// functions for which this is not known. Any goroutine may call MixedKeys.
func (p *Peers) MixedKeys() (found, unchecked []scripts.Finding) {
	for _, f := range p.Unchecked.Findings() {
		if f.Detail == scripts.WhyUnseen && p.scripts.Has(f.Name) {
			p.Unchecked.Remove(f.Kind, f.Name)
		}
	}
	return p.mixedKeys.Findings(), p.Unchecked.Findings()
}

// TakePairs returns the mixed keys that requests have used together since the previous call. Any goroutine may call it.
func (p *Peers) TakePairs() map[scripts.Pair]scripts.MixedSource { return p.mixedKeys.Pairs.Take() }

// TakeFamilies returns the families of the keys that requests have used together since the previous call.
func (p *Peers) TakeFamilies() map[scripts.Family]scripts.MixedSource {
	return p.mixedKeys.Families.Take()
}

// TakeSites returns the nodes on which scripts may have used strays since the previous call.
func (p *Peers) TakeSites() map[scripts.Site]bool { return p.mixedKeys.Sites.Take() }

// TakeNeeds returns the requests since the previous call that have needed all their keys on one node.
func (p *Peers) TakeNeeds() map[scripts.Need]bool { return p.mixedKeys.Needs.Take() }

// TakeMisplaced returns the scripts that have used keys on the wrong node since the previous call.
func (p *Peers) TakeMisplaced() map[scripts.Misplaced]bool { return p.mixedKeys.Misplaced.Take() }
