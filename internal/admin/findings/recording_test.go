package findings

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// This file turns findings into the format of testdata/README.md: each sentence once, with the combinations that get it.

// sentenceEnd matches the end of a sentence, or a command, in which none ends.
var sentenceEnd = regexp.MustCompile("`[^`]*`|\\. ")

func sentencesOf(text string) (list []string) {
	from := 0
	for _, at := range sentenceEnd.FindAllStringIndex(text, -1) {
		if text[at[0]] == '.' {
			list, from = append(list, text[from:at[0]+1]), at[1]
		}
	}
	if from < len(text) {
		list = append(list, text[from:])
	}
	return list
}

var shortAddresses = strings.NewReplacer(chartAddress("a-0"), "a:6379", chartAddress("0"), "a:6379", chartAddress("b-0"), "r:6379",
	chartAddress("a-1"), "b:6379", chartAddress("1"), "b:6379", chartAddress("a-2"), "c:6379", chartAddress("2"), "c:6379")

// shortened gives the chart's servers the addresses that they have on machines. Commands stay, because lab/cluster runs them.
func shortened(text string) string {
	parts := strings.Split(text, "`")
	for i := 0; i < len(parts); i += 2 {
		parts[i] = shortAddresses.Replace(parts[i])
	}
	return strings.Join(parts, "`")
}

// clausesOf returns the texts about a reading's conditions that sentences may embed, the longest first.
func clausesOf(r *Reading) (list []string) {
	var add func(c state.Condition, node, address string)
	add = func(c state.Condition, node, address string) {
		if c.IsZero() {
			return
		}
		for _, about := range []advice.Subject{{}, {Site: r.Site}, {Pool: "main", Node: node}, {Pool: "main", Node: node, Address: address, Site: r.Site}} {
			list = append(list, advice.Clause(about, c))
			if c.HoldsStart() {
				list = append(list, advice.Obstacle(about, c))
			}
		}
		switch c.Code {
		case state.NodeWaits, state.PossiblyStale:
			add(c.Underlying(), node, address)
		case state.AwaitsServer, state.UnconfirmedSilent, state.UnconfirmedRestarted:
			add(advice.TroubleOf(c), node, address)
		}
	}
	for _, p := range r.Pools {
		add(p.Condition, "", "")
		if p.Move != nil {
			add(p.Move.Condition, "", "")
		}
		for _, s := range p.Servers {
			node := cmp.Or(s.Replication, &api.Replication{})
			for _, c := range []state.Condition{s.Condition, s.AppendOnlyFile, node.Condition} {
				add(c, s.Node, s.Address)
			}
			for _, replica := range node.Replicas {
				for _, c := range []state.Condition{replica.Condition, replica.AppendOnlyFile, cmp.Or(replica.Setbacks, &api.Setbacks{}).Condition} {
					add(c, s.Node, replica.Address)
				}
			}
		}
	}
	slices.SortFunc(list, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })
	return slices.Compact(list)
}

// cutClauses puts a placeholder for each of the clauses in a text, and returns those that it has found, also in each other.
func cutClauses(text string, clauses []string) (rest string, found []string) {
	for i, clause := range clauses {
		clause = strings.TrimRight(clause, ".: ")
		before, after, has := strings.Cut(text, " "+clause)
		if has && clause != "" && (after == "" || strings.Contains(" .,:;)", after[:1])) {
			outer, inner := cutClauses(" "+clause, clauses[i+1:])
			text, found = before+" <clause>"+after, append(append(found, outer[1:]+"."), inner...)
		}
	}
	return text, found
}

var quotedHeading = regexp.MustCompile(`"([A-Z][^"]+)"`)

// onlyNames reports whether a sentence does nothing but refer to a runbook.
func onlyNames(sentence, runbook string) bool {
	m := quotedHeading.FindStringSubmatch(sentence)
	return sentence == see(page(runbook)).text || m != nil && section(m[1]).link == runbook && sentence == see(section(m[1])).text
}

// ofClauses stands for the kind of a clause, which is recorded for all kinds together.
const ofClauses Kind = ""

// combinations has sets of platforms, by kind and scenario.
type combinations map[Kind]map[string]map[string]bool

func (c combinations) add(kind Kind, s sighting) {
	if c[kind] == nil {
		c[kind] = map[string]map[string]bool{}
	}
	if c[kind][s.scenario] == nil {
		c[kind][s.scenario] = map[string]bool{}
	}
	c[kind][s.scenario][s.platform] = true
}

// recording has the distinct lines that findings consist of.
type recording struct {
	lines    []string                // in the order of their first use
	uses     map[string]combinations // by line
	all      combinations
	examples map[Kind]string // the first whole action
}

func newRecording() *recording {
	return &recording{uses: map[string]combinations{}, all: combinations{}, examples: map[Kind]string{}}
}

func pathOf(kind Kind) string { return "testdata/kinds/" + string(kind) + ".txt" }

func (r *recording) use(line string, kind Kind, s sighting) {
	if line = shortened(line); r.uses[line] == nil {
		r.lines, r.uses[line] = append(r.lines, line), combinations{}
	}
	r.uses[line].add(kind, s)
	r.all.add(kind, s)
}

func (r *recording) add(t *testing.T, s sighting) {
	if r.examples[s.Kind] == "" {
		sentences := slices.DeleteFunc(sentencesOf(s.Action), func(sentence string) bool { return onlyNames(sentence, s.Runbook) })
		if len(sentences) > 0 {
			r.examples[s.Kind] = "example: " + strings.Join(sentences, " ") + "\n\ton " + s.platform + ": " + s.scenario + "\n"
		}
	}
	known := clausesOf(s.reading)
	for _, part := range []struct{ text, first, later string }{{s.Text, "text:   ", "text+   "}, {s.Action, "action: ", "action+ "}} {
		text, clauses := cutClauses(part.text, known)
		label := part.first
		for _, sentence := range sentencesOf(text) {
			if !onlyNames(sentence, s.Runbook) {
				r.use(label+sentence, s.Kind, s)
			}
			label = part.later
		}
		for _, clause := range clauses {
			label := "clause: "
			for _, sentence := range sentencesOf(clause) {
				r.use(label+sentence, ofClauses, s)
				label = "clause+ "
			}
		}
	}
	fields := s.Finding
	fields.Text, fields.Action = "", ""
	r.use("fields: "+asJSON(t, fields), s.Kind, s)
	if s.follows != "" {
		r.use("order:  "+string(s.Kind)+" follows "+string(s.follows), s.Kind, s)
	}
}

// files returns the texts by path. Lines with the same combinations form a paragraph, so splitting a sentence only adds a line.
func (r *recording) files() map[string]string {
	type paragraph struct{ path, uses string }
	var order []paragraph
	lines := map[paragraph]string{}
	for _, line := range r.lines {
		p := paragraph{"testdata/shared.txt", r.describe(r.uses[line])}
		switch kinds := slices.Collect(maps.Keys(r.uses[line])); {
		case kinds[0] == ofClauses:
			p.path = "testdata/clauses.txt"
		case len(kinds) == 1:
			p.path = pathOf(kinds[0])
		}
		if lines[p] == "" {
			order = append(order, p)
		}
		lines[p] += line + "\n"
	}
	files := map[string]string{}
	for kind, example := range r.examples {
		files[pathOf(kind)] = example
	}
	for _, p := range order {
		if files[p.path] != "" {
			files[p.path] += "\n"
		}
		files[p.path] += lines[p] + p.uses
	}
	return files
}

// describe returns a line for each set of platforms, with the scenarios that have it.
func (r *recording) describe(uses combinations) (text string) {
	lists := map[string][]string{} // by platforms
	for _, kind := range slices.Sorted(maps.Keys(uses)) {
		scenarios := map[string][]string{} // by platforms
		for scenario, on := range uses[kind] {
			platforms := "all"
			if len(on) < len(r.all[kind][scenario]) {
				platforms = strings.Join(slices.Sorted(maps.Keys(on)), " ")
			}
			scenarios[platforms] = append(scenarios[platforms], scenario)
		}
		for platforms, chosen := range scenarios {
			list := describeScenarios(chosen, slices.Sorted(maps.Keys(r.all[kind])))
			if len(uses) > 1 {
				list = string(kind) + "(" + list + ")"
			}
			lists[platforms] = append(lists[platforms], list)
		}
	}
	for _, platforms := range slices.Sorted(maps.Keys(lists)) {
		text += "\ton " + platforms + ": " + strings.Join(lists[platforms], " ") + "\n"
	}
	return text
}

// describeScenarios returns a short list that tells some of the sorted names from the others, such as "dead server/{all but loading}".
func describeScenarios(chosen, names []string) string {
	var families []string
	members := map[string]*[2][]string{} // by family: those that are chosen, and the others
	for _, name := range names {
		family, member, found := strings.Cut(name, "/")
		if !found {
			family, member = "", name
		}
		if members[family] == nil {
			families, members[family] = append(families, family), new([2][]string)
		}
		side := 1
		if slices.Contains(chosen, name) {
			side = 0
		}
		members[family][side] = append(members[family][side], member)
	}
	var sides [2][]string
	for _, family := range families {
		for side, own := range members[family] {
			switch others := members[family][1-side]; {
			case family == "" || len(own) == 0:
				sides[side] = append(sides[side], own...)
			case len(own) == 1:
				sides[side] = append(sides[side], family+"/"+own[0])
			default:
				sides[side] = append(sides[side], family+"/{"+listOrExceptions(own, others)+"}")
			}
		}
	}
	return listOrExceptions(sides[0], sides[1])
}

// listOrExceptions names the chosen ones, unless "all but" the others is much shorter.
func listOrExceptions(chosen, others []string) string {
	list, exceptions := strings.Join(chosen, " "), strings.Join(others, " ")
	switch {
	case len(chosen) > 3 && len(others) == 0:
		return "all"
	case len(chosen) > 3 && len(exceptions) < len(list)*2/3:
		return "all but " + exceptions
	}
	return list
}
