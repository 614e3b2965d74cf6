package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"ringmain/internal/admin/preview"
	"ringmain/internal/api"
	"ringmain/internal/config"
	"ringmain/internal/wording"
)

const (
	// maxLines is the maximum length of most lists in the text output. In the JSON output, all lists are complete.
	maxLines = 50
	// For each pool, the text output has two lists: the moves of keys, and the servers. maxRows is the maximum length of
	// each of these lists.
	maxRows = 20
)

// textWriter writes lines of text to w. After the first error, it writes nothing more.
type textWriter struct {
	w     io.Writer
	err   error // the first error
	begun bool  // set if textWriter has already written a section
}

// section writes a heading. Before all headings except the first one, it also writes an empty line.
func (l *textWriter) section(format string, args ...any) {
	if l.begun {
		l.add("")
	}
	l.add(format, args...)
	l.begun = true
}

func (l *textWriter) add(format string, args ...any) {
	if l.err == nil {
		_, l.err = fmt.Fprintln(l.w, printable(fmt.Sprintf(format, args...)))
	}
}

// list writes a heading, and below it the first elements of a list. If the list is empty, it writes nothing.
func (l *textWriter) list(heading, bullet string, elements []string) {
	if len(elements) == 0 {
		return
	}
	l.section("%s:", heading)
	for i, e := range elements {
		if i == maxLines {
			l.add("  and %d more: --json has all of them", len(elements)-i)
			break
		}
		l.add("  %s%s", bullet, e)
	}
}

// printPlan writes a preview as text. In each line, numbers come before names, because names can be long.
func printPlan(w io.Writer, p *preview.Preview) error {
	out := &textWriter{w: w}
	var costs []string
	for _, c := range p.Costs {
		costs = append(costs, c.String())
	}
	if len(p.Changes) == 0 {
		out.add("Both configurations have the same values.")
		out.begun = true
		out.list("Warnings", "- ", costs)
		printKeyUses(out, p)
		return out.err
	}
	out.list("A reload would be refused, and change nothing", "", p.Refused)
	out.list("What it costs", "- ", costs)
	out.list(wording.Count(len(p.Changes), "change"), "", changeLines(p.Changes))
	out.list("New warnings", "", p.Warnings)
	out.list("Effects of the new configuration", "- ", withoutCosts(p.Effects, p.Costs))
	for i := range p.Pools {
		printPool(out, &p.Pools[i])
	}
	printKeyUses(out, p)
	return out.err
}

// printKeyUses writes the requests that depend on keys being on the same server.
func printKeyUses(out *textWriter, p *preview.Preview) {
	var found, unchecked []string
	for _, u := range p.MixedKeys {
		found = append(found, fmt.Sprintf("%8d  pool %s: %s %s %s", u.Count, u.Pool, u.Kind, u.Name, u.Detail))
	}
	for _, u := range p.Unchecked {
		unchecked = append(unchecked, fmt.Sprintf("pool %s: %s %s: %s", u.Pool, u.Kind, u.Name, u.Detail))
	}
	out.list("Uses of keys with different hash tags since the start. If these keys are spread, strict_keys refuses that, and more servers can break it", "", found)
	out.list("Not checked for such uses", "", unchecked)
	printPrefixes(out, p)
}

// printPrefixes writes the candidates for the setting spread.
func printPrefixes(out *textWriter, p *preview.Preview) {
	var lines []string
	for _, found := range p.Prefixes {
		verdict := "is spread"
		if !found.Spread {
			verdict = "is not spread"
		}
		line := fmt.Sprintf("%8s  pool %s: %q %s", preview.Percent(found.Share), found.Pool, found.Prefix, verdict)
		if found.Share == 0 {
			line += ", but matches no key in the sample"
		}
		if found.UsedTogetherBy != "" {
			line += ", and used together with other keys by " + found.UsedTogetherBy
		}
		lines = append(lines, line)
	}
	out.list("The largest prefixes in a sample of the keys. The setting spread should only name those that are not used together", "", lines)
	if len(lines) > 0 && !slices.ContainsFunc(p.Prefixes, func(found preview.Prefix) bool { return found.UsedTogetherBy != "" }) {
		out.section("This proxy has seen none of them used together. Make sure that all applications have run through it.")
	}
	if p.PrefixesHidden {
		out.section("To see the largest prefixes of the keys, run this command as you would run ringmain reload.")
	}
}

// changeLines returns a line for each change. If many elements of a list were added or removed, there is a single line
// for all of them, so that the other changes are easy to find.
func changeLines(changes []api.ConfigChange) (all []string) {
	const many = 10
	type group struct{ list, what string }
	// If the change c adds an element to a list, split returns the name of the list, the word "added", and the element. If
	// c removes an element, the word is "removed". For all other changes, split returns an empty group.
	split := func(c api.ConfigChange) (g group, element string) {
		list, rest, _ := strings.Cut(c.Key, "[")
		element, whole := strings.CutSuffix(rest, "]")
		switch {
		case !whole || strings.Contains(rest, "].replicas["):
			return group{}, ""
		case c.Before == "":
			return group{list, "added"}, element
		}
		return group{list, "removed"}, element
	}
	elements := map[group][]string{}
	for _, c := range changes {
		g, element := split(c)
		elements[g] = append(elements[g], element)
	}
	for _, c := range changes {
		switch g, element := split(c); {
		case g.list == "" || len(elements[g]) <= many:
			all = append(all, config.Change{Path: c.Key, Before: c.Before, After: c.After}.String())
		case element == elements[g][0]:
			all = append(all, fmt.Sprintf("%s: %d %s: %s", g.list, len(elements[g]), g.what, preview.Enumerate(elements[g], "and")))
		}
	}
	return all
}

// printPool writes how many keys of a pool would move, and between which servers. If there are more than maxRows servers, it
// only lists the servers that lose or gain most keys.
func printPool(out *textWriter, p *preview.Pool) {
	if len(p.Servers) == 0 {
		return
	}
	out.section("Pool %s: %s of the keys move", p.Pool, preview.Percent(p.Moved))
	if len(p.Moves) <= maxRows {
		for _, m := range p.Moves {
			out.add("  %6s  %s -> %s", preview.Percent(m.Share), m.From, m.To)
		}
		out.add("")
	}
	out.add("  %6s  %6s  %6s  %6s  %s", "BEFORE", "AFTER", "LOST", "GAINED", "NODE")
	servers := p.Servers
	if len(servers) > maxRows {
		servers = slices.DeleteFunc(slices.Clone(servers), func(s preview.Server) bool { return s.Lost+s.Gained < max(s.Before, s.After)/10 })
		slices.SortStableFunc(servers, func(a, b preview.Server) int { return cmp.Compare(b.Lost+b.Gained, a.Lost+a.Gained) })
		servers = servers[:min(len(servers), maxRows)]
	}
	for _, s := range servers {
		where := ""
		if s.Address != s.Name {
			where = " at " + s.Address
		}
		out.add("  %6s  %6s  %6s  %6s  %s%s", preview.Percent(s.Before), preview.Percent(s.After), preview.Percent(s.Lost), preview.Percent(s.Gained), s.Name, where)
	}
	if more := len(p.Servers) - len(servers); more > 0 {
		out.add("  and %s that lose and gain less", wording.Count(more, "node"))
	}
}
