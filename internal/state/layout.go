package state

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"

	"ringmain/router"
)

// Hashing has the settings of a pool that decide where keys are, besides its servers.
type Hashing struct {
	Distribution string `json:"distribution"`
	Hash         string `json:"hash"`
	HashTag      string `json:"hash_tag"`
	Spread       Spread `json:"spread,omitempty"`
	// Databases are those that a cache reroutes. They decide where keys are while a server is out, and move no home.
	Databases router.Databases `json:"databases,omitempty"`
}

// Placement returns a hash of the settings and the number of the refuge. It is a frozen spelling: stored markers and plans have it.
func (h Hashing) Placement(refuge int) string {
	sum := fnv.New64a()
	_, _ = fmt.Fprintf(sum, "%q %q %q %d", h.Distribution, h.Hash, h.HashTag, refuge)
	_, _ = fmt.Fprint(sum, h.Spread)
	return strconv.FormatUint(sum.Sum64(), 16)
}

// Layout decides which server each key belongs to. It must not change once it is passed on.
type Layout struct {
	Hashing
	// Servers has the list. The index of a server is its slot.
	Servers []Listed `json:"servers"`
	// Order has the slots in the order that some distributions depend on. Slots that it lacks follow in ascending order.
	Order []int `json:"order,omitempty"`
	// Vacated has the slots of the servers whose keys a drain has moved to their next choices, in ascending order.
	Vacated []int `json:"vacated,omitempty"`
	// Anchor is the name of the node for the keys that are not spread. It is "" in the layout of a file, see AnchorSlot.
	Anchor string `json:"anchor,omitempty"`
}

// InOrder returns the slots that have a server, see Order.
func (l Layout) InOrder() (slots []int) {
	ordered := make([]bool, len(l.Servers))
	for _, i := range l.Order {
		ordered[i] = true
		if l.Servers[i].Name != "" {
			slots = append(slots, i)
		}
	}
	for i, s := range l.Servers {
		if s.Name != "" && !ordered[i] {
			slots = append(slots, i)
		}
	}
	return slots
}

// Rule returns the rest of the layout in the form that package router needs.
func (l Layout) Rule() router.Rule {
	rule := router.Rule{Distribution: l.Distribution, Hash: l.Hash, HashTag: l.HashTag, Vacated: router.NewServerSet(l.Vacated...)}
	rule.Databases = l.Databases
	if l.Spread != "" {
		rule.Spread = &router.Spread{Prefixes: l.Spread.Prefixes(), Anchor: l.AnchorName()}
	}
	return rule
}

// Listing places the keys of a pool with server slots.
func (l Layout) Listing(in *router.Snapshot, pool router.Scope) (*router.Listing, error) {
	var slots []router.Slot
	for _, i := range l.InOrder() {
		slots = append(slots, router.Slot{Index: i, Name: l.Servers[i].Name, Address: l.Servers[i].Address, Weight: l.Servers[i].Weight})
	}
	return in.ListBy(pool, slots, l.Rule())
}

// Owner returns a function that finds the slot of a key's server, or an error that says why the layout is invalid.
func (l Layout) Owner() (func(key []byte) int, error) {
	placed, err := l.snapshot()
	if err != nil {
		return nil, err
	}
	return func(key []byte) int { return int(placed.Home(0, key).Server) }, nil
}

// Places is like Owner, but finds the place of a key in a view.
func (l Layout) Places(v router.View) (func(key []byte) router.Place, error) {
	placed, err := l.snapshot()
	if err != nil {
		return nil, err
	}
	placed = placed.WithView(0, v)
	return func(key []byte) router.Place { return placed.Pick(0, key) }, nil
}

// snapshot returns a snapshot whose only pool has the layout.
func (l Layout) snapshot() (*router.Snapshot, error) {
	empty, err := router.New(1, []router.Pool{{Name: "any", Servers: []router.Server{{Name: "any", Weight: 1}}, Slots: len(l.Servers) + 1, KeepOrder: true}}, nil)
	if err != nil {
		return nil, err
	}
	listing, err := l.Listing(empty, 0)
	if err != nil {
		return nil, err
	}
	return empty.WithListing(0, listing), nil
}

// HasKeys reports whether keys belong to the server in a slot.
func (l Layout) HasKeys(slot int) bool {
	return slot < len(l.Servers) && l.Servers[slot].Weight > 0 && !slices.Contains(l.Vacated, slot)
}

// Compact returns the layout with its servers in their order and without empty slots, and the former slot of each.
func (l Layout) Compact() (_ Layout, slots []int) {
	short := Layout{Hashing: l.Hashing, Anchor: l.AnchorName()}
	slots = l.InOrder()
	for k, i := range slots {
		if short.Servers = append(short.Servers, l.Servers[i]); slices.Contains(l.Vacated, i) {
			short.Vacated = append(short.Vacated, k)
		}
	}
	return short, slots
}

// WithKeys returns the servers with a weight, in their order.
func (l Layout) WithKeys() []Listed {
	short, _ := l.Compact()
	return WithKeys(short.Servers)
}

// InSlotsOf returns the layout with other slots. A server whose address is in the list gets its slot there, and all others get free ones.
// A node keeps the primary that it has in the list.
// slots is as in Settings.
func (l Layout) InSlotsOf(list []Listed, slots int) (Layout, error) {
	taken := slices.Clone(list)
	next := Layout{Hashing: l.Hashing, Servers: make([]Listed, len(taken)), Anchor: l.Anchor}
	for _, k := range l.InOrder() {
		s := l.Servers[k]
		i := slices.IndexFunc(taken, func(t Listed) bool { return t.Name != "" && s.Has(t.Address) })
		if i >= 0 {
			s = s.WithPrimary(taken[i].Address)
		} else {
			if i = FreeSlot(taken, slots); i < 0 {
				return next, Refused("too many servers would be in the list during the move: replace them in several steps")
			}
			if i == len(taken) {
				taken, next.Servers = append(taken, Listed{}), append(next.Servers, Listed{})
			}
			taken[i] = s
		}
		if next.Servers[i], next.Order = s, append(next.Order, i); slices.Contains(l.Vacated, k) {
			next.Vacated = append(next.Vacated, i)
		}
	}
	slices.Sort(next.Vacated)
	return next, nil
}

// Equal reports whether two layouts are the same, including the slots.
func (l Layout) Equal(other Layout) bool {
	return l.Hashing == other.Hashing && slices.Equal(l.Servers, other.Servers) && slices.Equal(l.InOrder(), other.InOrder()) &&
		slices.Equal(l.Vacated, other.Vacated) && l.AnchorSlot() == other.AnchorSlot()
}

// Reaches reports whether the layout has the servers and the hash settings of a configuration. Drains, failovers and the anchor do not count.
func (l Layout) Reaches(file Layout) bool {
	return l.Hashing == file.Hashing && slices.Equal(l.WithKeys(), file.WithPrimariesOf(l).WithKeys())
}

// WithDatabases returns the layout with other rerouted databases.
func (l Layout) WithDatabases(d router.Databases) Layout {
	l.Databases = d
	return l
}

// IsValid checks the indexes in a layout from outside.
func (l Layout) IsValid() bool {
	return !slices.ContainsFunc(slices.Concat(l.Order, l.Vacated), func(i int) bool { return i < 0 || i >= len(l.Servers) })
}

// Placement returns a hash of everything that decides which name a key belongs to, and the number of the refuge.
func (l Layout) Placement(refuge int) string {
	h := fnv.New64a()
	_, _ = fmt.Fprintf(h, "%q", l.Hashing.Placement(refuge))
	for _, i := range l.InOrder() {
		if s := l.Servers[i]; s.Weight > 0 {
			_, _ = fmt.Fprintf(h, " %q %d", s.Name, s.Weight)
		}
		if slices.Contains(l.Vacated, i) {
			_, _ = fmt.Fprint(h, " vacated")
		}
	}
	_, _ = fmt.Fprint(h, l.AnchorName())
	return strconv.FormatUint(h.Sum64(), 16)
}

// Stamp returns a hash of the whole layout, including slots and addresses. It is never 0.
func (l Layout) Stamp() uint64 {
	h := fnv.New64a()
	_, _ = fmt.Fprint(h, l.Placement(0), l.Vacated)
	for _, i := range l.InOrder() {
		if s := l.Servers[i]; s.Weight > 0 {
			_, _ = fmt.Fprint(h, i, s.Address)
		}
	}
	return h.Sum64()>>16 + 1
}

// Declaration is what proxies must know besides the uses of the servers, see Lists.Declare.
type Declaration struct {
	Layout Layout
	// Copies is set while keys are being copied.
	Copies bool
	// Intent is the request of an operator that the next coordinator must take up again, or nil.
	Intent *ListChange
	// ID is that of the pool, and Epoch that of its markers. They can be "" and 0 in a plan that a coordinator has found.
	ID    string
	Epoch uint64
	// Rosters is NoRosters, except in a cache of a fleet.
	Rosters RosterPhase
	// Backups is nil until the first backup or restore. It is shared, and must not be changed.
	Backups *BackupRecord
	// Routes has the routes with which the pool has been used. DeletesOutdated is set while a cache deletes keys after a Detour.
	Routes          RouteHistory
	DeletesOutdated bool
}

// Fingerprint returns a short name for the hash settings and the servers of a layout, whatever their order and roles.
func Fingerprint(l Layout) string {
	list := WithKeys(l.Servers)
	slices.SortFunc(list, func(a, b Listed) int { return strings.Compare(a.Name, b.Name) })
	h := fnv.New64a()
	_, _ = fmt.Fprint(h, l.Hashing)
	for _, s := range list {
		_, _ = fmt.Fprintf(h, "%q %q %d ", s.Name, NewAddresses(s.Servers()...), s.Weight)
	}
	return strconv.FormatUint(h.Sum64(), 16)
}
