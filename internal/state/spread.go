package state

import (
	"encoding/json"
	"slices"

	"ringmain/router"
)

// Spread is a pool's setting spread in a comparable form: its router.MinimalPrefixes as a JSON array, or "" if all keys are hashed.
type Spread string

// NewSpread returns the Spread for some prefixes. nil stands for all keys.
func NewSpread(prefixes []string) Spread {
	if prefixes == nil {
		return ""
	}
	text, _ := json.Marshal(router.MinimalPrefixes(prefixes)) // cannot fail
	return Spread(text)
}

// Prefixes is the inverse of NewSpread.
func (s Spread) Prefixes() (prefixes []string) {
	if s != "" {
		_ = json.Unmarshal([]byte(s), &prefixes) // NewSpread has written it
	}
	return prefixes
}

// MarshalJSON implements json.Marshaler.
func (s Spread) MarshalJSON() ([]byte, error) { return json.Marshal(s.Prefixes()) }

// UnmarshalJSON implements json.Unmarshaler.
func (s *Spread) UnmarshalJSON(text []byte) error {
	var prefixes []string
	err := json.Unmarshal(text, &prefixes)
	*s = NewSpread(prefixes)
	return err
}

// AnchorSlot returns the slot of the node for the keys that are not spread, or -1 if there is none.
func (l Layout) AnchorSlot() int {
	if l.Spread == "" {
		return -1
	}
	if slot := Find(l.Servers, l.Anchor); slot >= 0 && l.HasKeys(slot) {
		return slot
	}
	for _, slot := range l.InOrder() {
		if l.HasKeys(slot) {
			return slot
		}
	}
	return -1
}

// AnchorName returns the name of the node in AnchorSlot, or "".
func (l Layout) AnchorName() string {
	if slot := l.AnchorSlot(); slot >= 0 {
		return l.Servers[slot].Name
	}
	return ""
}

// WithAnchorOf returns the layout with the anchor that it gets if it follows the layout before. The anchor stays on its servers, or else
// with its name. Only if neither has keys any more, it goes to the first node.
func (l Layout) WithAnchorOf(before Layout) Layout {
	l.Anchor, before.Spread = "", l.Spread // if before hashes all keys, its first node stands for its anchor
	if slot := before.AnchorSlot(); slot >= 0 {
		was := before.Servers[slot]
		l.Anchor = was.Name
		if i := slices.IndexFunc(l.Servers, func(s Listed) bool { return s.Weight > 0 && s.Overlaps(was) }); i >= 0 {
			l.Anchor = l.Servers[i].Name
		}
	}
	l.Anchor = l.AnchorName()
	return l
}

// WithAnchorAfterSteps is WithAnchorOf in a fleet, which changes one node at a time.
func (l Layout) WithAnchorAfterSteps(before Layout) Layout {
	on := Layout{Hashing: l.Hashing, Servers: before.WithKeys()}.WithAnchorOf(before)
	for _, step := range Steps(on.Servers, l.Servers) {
		servers, _, _, err := step.Apply(on.Servers)
		if err != nil {
			break
		}
		on = Layout{Hashing: l.Hashing, Servers: servers}.WithAnchorOf(on)
	}
	return l.WithAnchorOf(on)
}

// WithAnchorIn returns the layout with the anchor that gives it a Placement, or unchanged if there is none.
func (l Layout) WithAnchorIn(placement string, refuge int) Layout {
	if l.Spread == "" {
		return l
	}
	for _, s := range l.WithKeys() {
		other := l
		if other.Anchor = s.Name; other.Placement(refuge) == placement {
			return other
		}
	}
	return l
}
