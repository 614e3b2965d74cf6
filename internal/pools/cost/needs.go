package cost

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/metric"
	"ringmain/proxy/scripts"
	"ringmain/router"
)

// AddNeeds is Add for the requests that need their keys on one node.
func (m *Memory) AddNeeds(needs map[scripts.Need]bool, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.needs, func(_ scripts.Need, at time.Time) bool { return now.Sub(at) > Recent })
	if m.needs == nil {
		m.needs = map[scripts.Need]time.Time{}
	}
	for need := range needs {
		if _, known := m.needs[need]; !known {
			need = need.Fit(len(m.needs), maxUses)
		}
		m.needs[need] = now
	}
}

// Needs returns those of a pool, in no particular order.
func (m *Memory) Needs(pool string) (list []scripts.Need) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for need := range m.needs {
		if need.Pool == pool {
			list = append(list, need)
		}
	}
	return list
}

// nodes counts the nodes of a side. It is 0 if they are not known.
func (s Side) nodes() (n int) {
	for _, server := range s.Servers {
		if server.Name != "" {
			n++
		}
	}
	return n
}

// meets returns a function that reports whether a side is certain to execute the requests with a need.
func (s Side) meets(searchesPrefixes bool) func(scripts.Need) bool {
	pool := router.Pool{Name: "side", HashTag: s.HashTag, Servers: []router.Server{{Name: "any", Weight: 1}}}
	if s.Spread != nil {
		pool.Spread = &router.Spread{Prefixes: s.Spread}
	}
	placed, err := router.New(0, []router.Pool{pool}, nil)
	return func(need scripts.Need) bool {
		switch {
		case s.IsCluster:
			return false
		case s.nodes() == 1:
			return true
		case need.Reach == scripts.OnlyNode:
			return false
		case need.Reach == scripts.Anchor:
			return s.Spread != nil
		case searchesPrefixes:
			return err == nil && placed.ExtensionsTogether(router.ByRoutes, []byte(need.Start))
		}
		return err == nil && placed.AllExtensionsTogether(router.ByRoutes, []byte(need.Start))
	}
}

// ended adds the recent requests that work before the change, and not afterwards.
func (w *weighing) ended() {
	if len(w.Needs) == 0 || w.After.nodes() == 0 {
		return
	}
	before, after := w.Before.meets(w.SearchesPrefixes), w.After.meets(w.SearchesPrefixes)
	var failing, searching, starts []string
	for _, need := range w.Needs {
		switch {
		case !before(need) || after(need):
		case need.Reach == scripts.UnknownKeys:
			searching = append(searching, needName(need))
		default:
			failing = append(failing, needName(need))
			if need.Start != "" {
				starts = append(starts, strconv.Quote(need.Start))
			}
		}
	}
	if len(failing) > 0 {
		c := api.Cost{Kind: api.CostEnded, Text: "clients have recently used commands that need all their keys on one node, and that will fail: " +
			strings.Join(firstNames(failing), ", ") + ". See \"Pools with one node\" in docs/applications.md."}
		if len(starts) > 0 {
			c.Detail = "The patterns begin with " + some(distinct(starts)) + ": send such searches outside of transactions, or give their keys one hash tag."
		}
		w.add(c)
	}
	if len(searching) > 0 {
		w.add(api.Cost{Kind: api.CostEnded, Text: "clients have recently searched for keys with " + some(distinct(searching)) +
			". That will fail unless the pattern only matches keys that have one hash tag."})
	}
}

// firstNames is distinct for a text that should name each command, although there can be many scripts.
func firstNames(names []string) []string {
	const shown = 20
	if names = distinct(names); len(names) > shown { // commands are in upper case, and so come first
		return append(names[:shown], "and others")
	}
	return names
}

// distinct sorts a list in place, and returns it without duplicates.
func distinct(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}

// needName names the request that has a need, without its keys.
func needName(need scripts.Need) string {
	name := strings.ToUpper(strings.ReplaceAll(need.Name, "|", " "))
	switch {
	case need.Kind == metric.MixedCommand:
		return name
	case need.Kind == metric.MixedTransaction:
		return name + " within MULTI"
	case need.Name == "":
		return "some other " + need.Kind.String() + "s"
	case need.Kind == metric.MixedFunction:
		return "function " + strconv.Quote(need.Name)
	}
	return "script " + need.Name
}
