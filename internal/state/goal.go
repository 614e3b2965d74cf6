package state

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Goal is a list of servers that the coordinator works towards, one ListChange at a time. It is kept in the store, so that the
// next coordinator continues.
type Goal struct {
	// From is the list in use after the latest step, and To the list to reach.
	From []Listed `json:"from"`
	To   []Listed `json:"to"`
	// Hashing has the hash settings to reach.
	Hashing Hashing `json:"hashing"`
	// Paused is set if the next step is not tried again before an operator asks for it.
	Paused bool `json:"paused,omitempty"`
	// Unconfirmed is set if it is paused until the operator accepts its costs, with the command at the end of Trouble.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// Trouble says why the next step is not possible and what to do, or is "".
	Trouble string `json:"trouble,omitempty"`
}

// Layout returns the layout to reach.
func (g *Goal) Layout() Layout { return Layout{Hashing: g.Hashing, Servers: g.To} }

// LeadsThrough reports whether a list lies between From and To. It need not be From: a coordinator can die right after a step,
// and an operator can take one.
func (g *Goal) LeadsThrough(list []Listed) bool {
	for _, s := range slices.Concat(list, g.From) {
		is, from, to := Entry(list, s.Name), Entry(g.From, s.Name), Entry(g.To, s.Name)
		if is.Name != "" && (is.Replicas != "" || from.Replicas != "" || to.Replicas != "") { // its servers change in place
			if (is.Overlaps(from) || is.Overlaps(to)) && (is.Weight == from.Weight || is.Weight == to.Weight) {
				continue
			}
		}
		moved := Listed{Name: s.Name, Address: to.Address, Weight: from.Weight, Replicas: to.Replicas}
		makesRoom := is == Listed{} && from.Address != to.Address
		if is != from && is != to && is != moved && !makesRoom {
			return false
		}
	}
	return true
}

// Entry returns the server that has the keys of a name, or the zero Listed.
func Entry(list []Listed, name string) Listed {
	if i := Find(list, name); i >= 0 {
		return list[i]
	}
	return Listed{}
}

// WithKeys returns a copy of a list without empty slots, and without servers that are joining or leaving.
func WithKeys(list []Listed) []Listed {
	return slices.DeleteFunc(slices.Clone(list), func(s Listed) bool { return s.Weight == 0 })
}

// NextStep returns the first change on the way from list to the list to, or false if they have the same servers. Servers join
// before others leave, so a mistake in an address stops the change before the pool shrinks. Servers that are out leave first,
// because they can prevent the removal of others.
func NextStep(list, to []Listed, isOut func(slot int) bool) (ListChange, bool) {
	used := WithKeys(list)
	to = WithPrimariesOf(to, used)
	if step, found := nextReplicas(used, to); found {
		return step, true
	}
	var candidates []ListChange
	for _, s := range to {
		free := len(used) < MaxSlots && !slices.ContainsFunc(used, s.Overlaps)
		switch is := Entry(list, s.Name); {
		case free && is.Name != "":
			return ListChange{Action: MoveServer, Name: s.Name, Address: s.Address, Replicas: s.Replicas}, true // first, because its old server may be gone
		case free:
			candidates = append(candidates, ListChange{Action: AddServer, Name: s.Name, Address: s.Address, Weight: s.Weight, Replicas: s.Replicas})
		case is.Address == s.Address && is.Weight != s.Weight:
			candidates = append(candidates, ListChange{Action: WeighServer, Name: s.Name, Weight: s.Weight})
		}
	}
	var out, in, blocked []ListChange
	for slot, s := range list {
		switch remove, wanted := (ListChange{Action: RemoveServer, Name: s.Name}), Entry(to, s.Name); {
		case s.Weight == 0, wanted.Address == s.Address:
		case wanted.Name != "": // servers exchange their addresses: one of them leaves, and joins again later
			blocked = append(blocked, remove)
		case isOut(slot):
			out = append(out, remove)
		default:
			in = append(in, remove)
		}
	}
	if candidates = slices.Concat(candidates, out, in, blocked); len(candidates) == 0 {
		return ListChange{}, false
	}
	return candidates[0], true
}

// nextReplicas returns a change that gives a node which stays the servers that it has in the list to. If a server goes from one node
// to another, the first node comes first.
func nextReplicas(used, to []Listed) (step ListChange, found bool) {
	for _, s := range to {
		is := Entry(used, s.Name)
		if is.Name == "" || !is.Overlaps(s) || is.SameServers(s) {
			continue
		}
		step = ListChange{Action: SetReplicas, Name: s.Name, Address: s.Address, Replicas: s.Replicas}
		found = true
		if !slices.ContainsFunc(used, func(other Listed) bool { return other.Name != s.Name && other.Overlaps(s) }) {
			break
		}
	}
	return step, found
}

// Steps returns the changes that lead from one list to another. It is empty if both have the same servers, in any order.
func Steps(list, to []Listed) (steps []ListChange) {
	for list = WithKeys(list); len(steps) < 4*MaxSlots; { // only an invalid list needs more
		step, more := NextStep(list, to, func(int) bool { return false })
		if !more {
			return steps
		}
		steps = append(steps, step)
		next, _, _, err := step.Apply(list)
		if err != nil {
			return steps
		}
		list = WithKeys(next)
	}
	return steps
}

// AfterSteps returns the servers of the list to, in the order that the Steps from another list give them.
func AfterSteps(list, to []Listed) []Listed {
	list = WithKeys(list)
	for _, step := range Steps(list, to) {
		if next, _, _, err := step.Apply(list); err == nil {
			list = WithKeys(next)
		}
	}
	return slices.SortedStableFunc(slices.Values(to), func(a, b Listed) int { return Find(list, a.Name) - Find(list, b.Name) })
}

// String returns the change as the arguments of ringmain servers, such as "add d 10.0.0.4:6379".
func (c ListChange) String() string {
	words := []string{c.Action, c.Name}
	if c.Address != "" && (c.Address != c.Name || c.Action != AddServer) {
		words = append(words, c.Address)
	}
	for _, address := range c.Replicas.List() {
		words = append(words, "--replica", address)
	}
	switch {
	case c.Action == WeighServer:
		words = append(words, fmt.Sprint(c.Weight))
	case c.Weight > 1:
		words = append(words, "--weight", fmt.Sprint(c.Weight))
	}
	return strings.Join(words, " ")
}

// String names the settings for operators.
func (h Hashing) String() string {
	text := fmt.Sprintf("%s, %s, %q", h.Distribution, h.Hash, h.HashTag)
	if h.Spread != "" {
		text += ", spread " + string(h.Spread)
	}
	if h.Databases != 0 {
		text += ", databases " + h.Databases.String()
	}
	return text
}

// Differences names the changes that lead from one layout to another, or the first of them.
func Differences(from, to Layout) string {
	const shown = 5
	var texts []string
	if from.WithDatabases(to.Databases).Hashing != to.Hashing {
		texts = append(texts, Rehash+" "+to.Hashing.String())
	}
	for _, step := range Steps(from.Servers, to.Servers) {
		texts = append(texts, step.String())
	}
	if from.Databases != to.Databases {
		texts = append(texts, "reroute the databases "+to.Databases.String())
	}
	if more := len(texts) - shown; more > 0 {
		texts = append(texts[:shown], fmt.Sprintf("and %d more", more))
	}
	return cmp.Or(strings.Join(texts, ", "), "another order of the nodes")
}
