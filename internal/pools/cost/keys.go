package cost

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"ringmain/internal/api"
)

// sampleKeys is how many made-up keys are placed to estimate shares.
const sampleKeys = 20_000

// sample sets gives and moved.
func (w *weighing) sample() {
	w.gives = make([]float64, len(w.Before.Servers))
	if w.Before.Owner == nil || w.After.Owner == nil {
		return
	}
	has := make([]int64, len(w.gives))
	var moved int64
	place := func(key []byte, weight int64) {
		from := w.Before.Owner(key)
		if from < 0 || from >= len(has) { // a hash slot without a primary
			return
		}
		has[from] += weight
		if w.heirs[from] < 0 || w.heirs[from] != w.After.Owner(key) || w.Before.Database != w.After.Database {
			w.gives[from] += float64(weight)
			moved += weight
		}
	}
	total := w.Sample.EachPossible(sampleKeys, place)
	for i := range w.gives {
		w.gives[i] /= float64(max(1, has[i]))
	}
	w.moved = float64(moved) / float64(total)
}

// deleted adds the keys that the operator deletes.
func (w *weighing) deleted() {
	var where []string
	var total int64
	exact := true
	for _, d := range w.Deletions {
		switch {
		case d.Keys == Unknown:
			exact = false
			where = append(where, "all on "+d.Node)
		case d.Keys > 0:
			total += d.Keys
			where = append(where, fmt.Sprintf("%d on %s", d.Keys, d.Node))
		}
	}
	if len(where) == 0 {
		return
	}
	what := "keys"
	if exact {
		what = countKeys(total)
	}
	w.add(api.Cost{Kind: api.CostDeleted, Text: fmt.Sprintf("%s to delete (%s). They may be the only copies.", what, some(where))})
}

// lost adds the keys that cannot be copied, because their server leaves while it is down.
func (w *weighing) lost() {
	for i, s := range w.Before.Servers {
		if !w.Copies || !s.Down || w.heirs[i] >= 0 || w.gives[i] == 0 {
			continue
		}
		c := api.Cost{Kind: api.CostLost, Text: fmt.Sprintf("the keys of node %s will be lost, because it is down.", s.Name)}
		if s.Keys > 0 {
			c.Text += fmt.Sprintf(" It had %s at the last count, some seconds before it failed.", countKeys(s.Keys))
		}
		if w.Abandon != nil {
			c.Text += " To keep them, bring it back first."
			c.Confirm = w.Abandon(s)
		}
		w.add(c)
	}
}

// missing adds the keys that clients will look for in another place, to which nothing copies them.
func (w *weighing) missing() {
	var keys float64
	counted := true
	for i, s := range w.Before.Servers {
		keys += w.gives[i] * float64(max(0, s.Keys))
		counted = counted && (w.gives[i] == 0 || s.Keys != Unknown)
	}
	if !w.Copies && (keys > 0 || !counted) {
		what := fmt.Sprintf("%.0f%% of the keys", math.Ceil(100*w.moved))
		if counted {
			what = fmt.Sprintf("about %s (%.0f%%)", countKeys(int64(math.Ceil(keys))), math.Ceil(100*w.moved))
		}
		text := what + " will be missing, because they get another place and are not copied."
		was := w.Before.Anchor
		if w.After.Anchor != "" && was != w.After.Anchor && slices.ContainsFunc(w.After.Servers, func(s Server) bool { return was != "" && s.Name == was }) {
			text += " The keys that are not spread stay if you list node " + was + " first."
		}
		stays := func(s Server) bool { return w.Stays(s.Address) }
		if w.Before.Database == w.After.Database && slices.ContainsFunc(w.givers(), stays) {
			text += w.leftovers()
		}
		w.add(api.Cost{Kind: api.CostMissing, Text: text, Confirm: cmp.Or(w.Confirm, w.ConfirmMissing)})
	}
	for _, d := range w.Departures {
		if d.isNone() {
			continue
		}
		c := api.Cost{Kind: api.CostMissing, Text: d.missing() + ", because the routes give them to pool " + d.To + ", and they are not copied."}
		if d.Keys > 0 {
			c.Text += w.leftovers()
			c.Confirm = cmp.Or(w.Confirm, w.ConfirmMissing)
		}
		w.add(c)
	}
}

// leftovers returns a further sentence about missing keys that stay on the servers of a pass-through pool, or "".
func (w *weighing) leftovers() string {
	if w.ConfirmMissing == "" {
		return ""
	}
	return " Their leftovers will stop the next cold start, so run ringmain clean " + w.Pool + " --leftovers once all proxies have the change."
}

// hidden adds the keys that become locks or counters. They stay on their servers, so this needs no confirmation.
func (w *weighing) hidden() {
	if !w.Hidden.isNone() {
		w.add(api.Cost{Kind: api.CostMissing, Text: w.Hidden.missing() + ", because a pattern of locks or counters gives them to a quorum, " +
			"and they are not copied. A counter with a number is then refused: when all proxies have the pattern, run ringmain quorum adopt."})
	}
}

func (d Departure) isNone() bool { return d.Keys == 0 && !d.Partial }

// missing returns a clause such as "3 keys will be missing".
func (d Departure) missing() string {
	switch {
	case d.Keys == 0:
		return "some keys may be missing"
	case d.Partial:
		return "at least " + countKeys(d.Keys) + " will be missing"
	}
	return countKeys(d.Keys) + " will be missing"
}

// parted adds the keys that are used together, and that get different servers.
func (w *weighing) parted() {
	if w.Before.Owner == nil || w.After.Owner == nil {
		return
	}
	owners := append(slices.Clip(w.Via), w.After.Owner)
	splits := w.After.Spread == nil && len(w.Together) > 0 && slices.ContainsFunc(owners, w.splits)
	var by, examples []string
	doubt := ""
	addSource := func(name string) {
		if !slices.Contains(by, name) {
			by = append(by, name)
		}
	}
	for _, u := range w.Together {
		switch {
		case !u.HasKeys() && splits:
		case u.HasKeys() && w.parts(owners, []byte(u.First), []byte(u.Other)):
			examples = append(examples, fmt.Sprintf("%.64q and %.64q", u.First, u.Other))
		default:
			continue
		}
		addSource(u.By)
	}
	for _, u := range w.Families {
		start, parts := w.partsFamily(owners, u)
		if parts {
			addSource(u.By)
		}
		switch {
		case !parts || start == "":
		case u.isAnyAnchored():
			doubt = fmt.Sprintf("Ringmain cannot tell which undeclared keys %s uses: it is only harmed if some of them are newly spread, "+
				"such as those that begin with %.64q.", u.By, start)
		default:
			examples = append(examples, fmt.Sprintf("keys that begin with %.64q", start))
		}
	}
	if len(by) > 0 {
		c := api.Cost{Kind: api.CostParted, Confirm: w.Confirm}
		c.Text = "keys that were recently used together (by " + some(by) + ") will be on different servers. " +
			"Scripts then miss their data, and commands fail with CROSSSLOT. To keep such keys together, " + w.cure() + "."
		if c.Detail = doubt; len(examples) > 0 {
			c.Detail = "Among them are " + examples[0] + "."
		}
		w.add(c)
	}
	if w.partsTags() {
		w.add(api.Cost{Kind: api.CostParted, Text: "keys that share a hash tag in " + w.Before.HashTag + " will be on different servers."})
	}
}

// cure says how keys that are used together can stay so.
func (w *weighing) cure() string {
	if w.After.IsCluster {
		return "give them one hash tag first"
	}
	return "set the pool's spread to the prefixes of other keys only, which ringmain plan shows"
}

// parts reports whether two keys have one server now, and two with any of the owners.
func (w *weighing) parts(owners []Owner, a, b []byte) bool {
	return w.Before.Owner(a) == w.Before.Owner(b) && slices.ContainsFunc(owners, func(o Owner) bool { return o(a) != o(b) })
}

// splits reports whether the keys of some server get several servers.
func (w *weighing) splits(next Owner) (found bool) {
	takers := map[int]int{}
	w.Sample.EachPossible(sampleKeys, func(key []byte, _ int64) {
		from, to := w.Before.Owner(key), next(key)
		if other, seen := takers[from]; seen && other != to {
			found = true
		}
		takers[from] = to
	})
	return found
}

// partsTags reports whether the present hash tags cease to keep keys together.
func (w *weighing) partsTags() bool {
	tag := w.Before.HashTag
	if tag == "" || tag == w.After.HashTag {
		return false
	}
	tagged := func(i int) []byte { return fmt.Appendf(nil, "%ctag%c:%d", tag[0], tag[1], i) }
	for i := range 100 {
		if w.parts([]Owner{w.After.Owner}, tagged(0), tagged(i)) {
			return true
		}
	}
	return false
}
