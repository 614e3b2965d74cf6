package voting

import (
	"fmt"
	"slices"
	"strings"

	"ringmain/internal/consensus/terms"
)

// This file finds mistakes in the two configurations that an operator has given to a change. It only explains, and protects nothing.

// CheckOrder returns an error if one of the lists has servers of the quorum in other seats than their own.
func (p *Plan) CheckOrder() error {
	const wrong = "%s has the addresses in the wrong order. Each server keeps its position, and a new one takes that of the one it replaces: write %s"
	if order := rightOrder(p.found.Next, p.change.To.Nodes); order != nil {
		return fmt.Errorf(wrong, "the new configuration", strings.Join(order, ","))
	}
	if order := rightOrder(p.found.Former, p.change.From.Nodes); order != nil {
		return fmt.Errorf(wrong, "--from", strings.Join(order, ","))
	}
	return nil
}

// rightOrder returns the names of a list by the seats that its servers store. It returns nil if that changes nothing, or if the order is not
// the mistake: two servers claim one seat, belong to different quorums, or have this very list, whose hash is nodes.
func rightOrder(list []Surveyed, nodes string) []string {
	order, set, isMoved := make([]string, len(list)), "", false
	var unseated []string
	for seat, s := range list {
		if s.Inspection == nil || s.identity().Set == "" {
			unseated = append(unseated, s.Name)
			continue
		}
		id := s.identity()
		if id.Index >= len(list) || order[id.Index] != "" || set != "" && id.Set != set {
			return nil
		}
		order[id.Index], set, isMoved = s.Name, id.Set, isMoved || id.Index != seat && id.Nodes != nodes
	}
	if !isMoved {
		return nil
	}
	for _, name := range unseated {
		order[slices.Index(order, "")] = name
	}
	return order
}

// Outdated returns what the servers have if most of those that could tell have neither configuration of the change, and otherwise "".
// stored has their terms if the list of servers is not the difference.
func (p *Plan) Outdated() (have string, stored terms.Terms) {
	c, list := p.change, p.found.Former
	if !slices.ContainsFunc(list, func(s Surveyed) bool { return s.Inspection != nil && s.Initialised() }) {
		list = p.found.Next
	}
	var others []*Inspection
	current := 0
	for seat, s := range list {
		switch {
		case s.Inspection == nil || !s.Initialised():
		case s.Has(seat, c.From) || s.Has(seat, c.To):
			current++
		default:
			others = append(others, s.Inspection)
		}
	}
	switch {
	case len(others) <= current:
		return "", stored
	case others[0].identity().Nodes != c.From.Nodes:
		return "another list of servers", stored
	}
	found := others[0].facts.stored()
	stored, _ = terms.Parse(found.terms, found.settings) // invalid terms have no patterns, or are only quoted
	return describePatterns(stored), stored
}

// describePatterns names the first few patterns that a server stores.
func describePatterns(t terms.Terms) string {
	const maxNamed = 6
	var named []string
	for _, p := range t.Patterns {
		switch {
		case len(named) == maxNamed:
			named = append(named, "…")
		case len(named) > maxNamed:
		case p.Kind == terms.Lock:
			named = append(named, fmt.Sprintf("locks %.100q with max_ttl %v", p.Keys, p.MaxTTL))
		case p.Kind == terms.Counter:
			named = append(named, fmt.Sprintf("counters %.100q", p.Keys))
		}
	}
	if len(named) == 0 {
		return "other patterns or TTLs"
	}
	return "other patterns or TTLs (" + strings.Join(named, ", ") + ")"
}
