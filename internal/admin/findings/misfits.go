package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/quorums/misfit"
	"ringmain/internal/wording"
)

// This file has the findings about commands that do not fit the patterns of locks and counters.

type (
	refusals    = misfit.Seen[misfit.Refusal, misfit.Example]
	cachedLocks = misfit.Seen[misfit.CachedLocks, string]
)

const (
	// Refusals are a warning if there have been minRefusals over at least refusalSpan, and the latest is less than refusalPause ago.
	// Otherwise, they may be somebody's experiments, and are a notice.
	minRefusals  = 3
	refusalSpan  = time.Minute
	refusalPause = 5 * time.Minute
	// shownRefusals is how many sources a finding names.
	shownRefusals = 3
	refusalsPage  = "docs/locks.md#find-refused-commands-and-missed-locks"
)

func persists(s refusals, now time.Time) bool {
	return s.Count >= minRefusals && s.Last.Sub(s.First) >= refusalSpan && now.Sub(s.Last) < refusalPause
}

// diagnoseRefusals reports the commands on locks and counters that were refused: first those that persist, then the most frequent.
func diagnoseRefusals(r *Reading) []Finding {
	all := slices.Clone(r.Misfits.Refusals)
	if len(all) == 0 {
		return nil
	}
	slices.SortStableFunc(all, func(a, b refusals) int {
		switch goesOn := persists(a, r.At); {
		case goesOn == persists(b, r.At):
			return cmp.Compare(b.Count, a.Count)
		case goesOn:
			return -1
		}
		return 1
	})
	f := Finding{Level: LevelNotice, Kind: KindCommandsRefused, Text: "Commands on locks or counters were refused, which libraries often hide."}
	if persists(all[0], r.At) {
		f.Level, f.Text = LevelWarning, "Commands on locks or counters keep being refused, which libraries often hide."
	}
	shown := all[:min(len(all), shownRefusals)]
	for _, s := range shown {
		f.Text += " " + describeRefusals(s, r.At)
	}
	if more := len(all) - len(shown); more > 0 {
		f.Text += fmt.Sprintf(" The log has %d more.", more)
	}
	f.todo = cureRefusals(r, shown, false)
	if slices.ContainsFunc(shown, func(s refusals) bool { return s.Example.Owner != "" }) {
		f.PrefixesHidden, f.withKeys = true, cureRefusals(r, shown, true)
	}
	return []Finding{f}
}

func describeRefusals(s refusals, now time.Time) string {
	subject, reason := strings.ToUpper(s.Example.Command), s.Source.Cause.Explain().Reason
	if s.Source.Pattern != "" {
		subject += " on " + s.Source.Pattern
	}
	if s.Example.Database != 0 {
		subject += " in database " + strconv.Itoa(s.Example.Database)
	}
	switch s.Source.Cause {
	case misfit.LongTTL, misfit.ShortTTL, misfit.Other: // the cure depends on the figures
		figures, _, _ := strings.Cut(strings.TrimPrefix(s.Example.Error, "ERR "), "; shorten it") // the action says that
		reason = cmp.Or(figures, reason)
	}
	times := "once,"
	if s.Count > 1 {
		times = fmt.Sprintf("%d times, last", s.Count)
	}
	return fmt.Sprintf("%s (%s %v ago): %s.", subject, times, max(time.Second, now.Sub(s.Last).Round(time.Second)), reason)
}

// cureRefusals returns the action. showsKeys says whether the reader may see the names of keys.
func cureRefusals(r *Reading, list []refusals, showsKeys bool) (todo action) {
	var changesTerms, needsFile bool
	for i, s := range list {
		e := s.Source.Cause.Explain()
		changesTerms, needsFile = changesTerms || e.ChangesTerms, needsFile || e.NeedsFile
		if !slices.ContainsFunc(list[:i], func(earlier refusals) bool { return earlier.Source.Cause == s.Source.Cause }) {
			todo = join(todo, say(e.Cure))
		}
		switch {
		case s.Example.Owner == "":
		case showsKeys:
			todo = join(todo, say("`{keys: \""+s.Example.Owner+"\", mode: owner}` would do, unless it matches counters that must keep their values."))
		default:
			todo = join(todo, say(r.Site.Command("status --prefixes")+" suggests one."))
		}
	}
	switch {
	case r.Site.InChart():
	case r.FromFlags && needsFile:
		todo = join(todo, say("For a setting that has no flag, save the configuration with `ringmain config`, and start all proxies with that file."))
	case r.FromFlags:
		todo = join(todo, say("The flags for such settings are `--locks`, `--max-ttl` and `--databases`."))
	}
	logHint := say("The log names a key and a client.")
	if changesTerms {
		return join(todo, changePatterns(r), logHint)
	}
	return join(todo, logHint, see(page(refusalsPage)))
}

// changePatterns returns how a quorum gets other patterns or TTLs, and what that costs.
func changePatterns(r *Reading) action {
	return join(patternSteps(r), say("The keys concerned are refused for a while during the change."))
}

func patternSteps(r *Reading) action {
	name := "QUORUM"
	if len(r.Quorums) == 1 {
		name = r.Quorums[0].Name
	}
	switch {
	case r.Site.InChart():
		return page("docs/kubernetes.md#change-the-patterns").between("The patterns are in the values `quorum.locks` and `quorum.counters`: see ", ".")
	case r.HasServerCLI:
		return page("docs/changes.md#add-locks-or-counters").between("Change the patterns in the generated folder, and run `apply.sh`: see ", ".")
	case r.FromFlags:
		return page("docs/sidecar.md#go-to-production").between("To change patterns or their TTLs, first save `ringmain config > old.yaml`. "+
			"Then run `ringmain quorum change "+name+" --from old.yaml` with the new settings, and restart the proxies: see ", ".")
	}
	return page("docs/quorums.md#change-servers-or-settings").between("To change patterns or their TTLs, run `ringmain quorum change "+name+
		" --from old.yaml --config new.yaml`, and then reload the proxies: see ", ".")
}

// diagnoseCachedLocks suggests patterns for the locks in caches. They may be there on purpose, so it is never a warning.
func diagnoseCachedLocks(r *Reading) (list []Finding) {
	for _, p := range r.Pools {
		own := slices.DeleteFunc(slices.Clone(r.Misfits.Cached), func(s cachedLocks) bool { return s.Source.Pool != p.Name })
		if len(own) == 0 {
			continue
		}
		rest := join(listDatabases(r, own), keepCached(r), changePatterns(r))
		list = append(list, Finding{Level: LevelNotice, Kind: KindLocksInCache, Pool: p.Name, PrefixesHidden: true,
			Text:     "Clients take locks in pool " + p.Name + ", a cache that can forget them: no pattern puts them on a quorum.",
			todo:     join(say("Add a pattern to "+lockSetting(r)+": "+r.Site.Command("status --prefixes")+" suggests one."), rest),
			withKeys: join(suggestPatterns(r, own), rest)})
	}
	return list
}

func lockSetting(r *Reading) string {
	switch {
	case r.Site.InChart():
		return "`quorum.locks`"
	case r.FromFlags || r.HasServerCLI:
		return "`--locks`"
	}
	return "`locks`"
}

// suggestPatterns names prefixes of keys.
func suggestPatterns(r *Reading, list []cachedLocks) action {
	var globs, exact []string
	var renaming string
	for _, s := range list {
		globs = append(globs, cmp.Or(s.Source.Glob, s.Source.Shared+"lock:*"))
		if s.Source.Glob == "" {
			renaming = "Some locks must be renamed to begin with `lock:`"
		}
		if s.Example != "" {
			exact = append(exact, s.Example)
		}
	}
	step := "Add " + enumerateSome(globs) + " to " + lockSetting(r)
	if usesFlags(r) { // the value replaces the present patterns
		step = "Set `--locks` or `RINGMAIN_LOCKS` to `'" + strings.Join(distinct(slices.Concat(r.FlagLocks, globs)), ",") + "'`"
	}
	todo := say(step + ", unless that catches cached values.")
	if len(exact) > 0 {
		renaming += ", or be listed whole, such as " + enumerateSome(exact)
	}
	if renaming != "" {
		todo = join(todo, say(renaming+"."))
	}
	return join(todo, say("`max_ttl` must cover the longest lock."))
}

func usesFlags(r *Reading) bool { return r.FromFlags && !r.Site.InChart() }

// shownPatterns is how many patterns a sentence names.
const shownPatterns = 5

// enumerateSome names the first distinct patterns, and counts the others. globs must not be empty.
func enumerateSome(globs []string) string {
	var parts []string
	for _, glob := range distinct(globs) {
		parts = append(parts, "`\""+glob+"\"`")
	}
	if more := len(parts) - shownPatterns; more > 0 {
		parts = append(parts[:shownPatterns], fmt.Sprintf("%d more", more))
	}
	if last := len(parts) - 1; last > 0 {
		return strings.Join(parts[:last], ", ") + " and " + parts[last]
	}
	return parts[0]
}

// distinct returns a list without its repetitions, in the same order.
func distinct(list []string) (kept []string) {
	for _, text := range list {
		if !slices.Contains(kept, text) {
			kept = append(kept, text)
		}
	}
	return kept
}

// listDatabases returns the step without which a new pattern would only refuse the locks, if there is one.
func listDatabases(r *Reading, list []cachedLocks) action {
	var numbers []string
	for _, s := range list {
		if number := strconv.Itoa(s.Source.Database); s.Source.IsUnlisted && !slices.Contains(numbers, number) {
			numbers = append(numbers, number)
		}
	}
	setting := "`databases`"
	switch {
	case len(numbers) == 0:
		return action{}
	case usesFlags(r):
		setting = "`--databases`"
	}
	return say(setting + " must also list " + wording.Enumerate(numbers) + ".")
}

// keepCached returns how to end the finding without moving the locks.
func keepCached(r *Reading) action {
	if usesFlags(r) {
		return say("If losing these locks does no harm, ignore this.")
	}
	return say("If losing these locks does no harm, give the pattern `mode: owner` instead.")
}
