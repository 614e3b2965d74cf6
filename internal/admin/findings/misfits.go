package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"ringmain/internal/api"
	"ringmain/internal/consensus/misfit"
	"ringmain/internal/wording"
)

// This file has the findings about commands that do not fit the set-up, and about patterns that fit no key.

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

func persists[S comparable, E any](s misfit.Seen[S, E], now time.Time) bool {
	return s.Count >= minRefusals && s.Last.Sub(s.First) >= refusalSpan && now.Sub(s.Last) < refusalPause
}

// sortedRefusals returns the refusals by pools, or else the others: first those that persist, then the most frequent.
func sortedRefusals(r *Reading, inPool bool) []refusals {
	all := slices.DeleteFunc(slices.Clone(r.Misfits.Refusals), func(s refusals) bool { return s.Source.Cause.IsInPool() != inPool })
	slices.SortStableFunc(all, func(a, b refusals) int {
		switch goesOn := persists(a, r.At); {
		case goesOn == persists(b, r.At):
			return cmp.Compare(b.Count, a.Count)
		case goesOn:
			return -1
		}
		return 1
	})
	return all
}

// listRefusals adds the first refusals to the finding's text, and returns them.
func (f *Finding) listRefusals(all []refusals, now time.Time) (shown []refusals) {
	shown = all[:min(len(all), shownRefusals)]
	for _, s := range shown {
		f.Text += " " + describeRefusals(s, now)
	}
	if more := len(all) - len(shown); more > 0 {
		f.Text += fmt.Sprintf(" The log has %d more.", more)
	}
	return shown
}

// diagnoseRefusals reports the commands on locks and counters that were refused.
func diagnoseRefusals(r *Reading) []Finding {
	all := sortedRefusals(r, false)
	if len(all) == 0 {
		return nil
	}
	f := Finding{Level: LevelNotice, Kind: KindCommandsRefused, Text: "Commands on locks or counters were refused, which libraries often hide."}
	if persists(all[0], r.At) {
		f.Level, f.Text = LevelWarning, "Commands on locks or counters keep being refused, which libraries often hide."
	}
	shown := f.listRefusals(all, r.At)
	f.todo = cureRefusals(r, shown, false)
	if slices.ContainsFunc(shown, func(s refusals) bool { return s.Example.Owner != "" }) {
		f.PrefixesHidden, f.withKeys = true, cureRefusals(r, shown, true)
	}
	return []Finding{f}
}

// diagnoseTransactions reports the transactions and scripts that pools have refused. Some libraries expect that, and then do without, so
// it is never a warning.
func diagnoseTransactions(r *Reading) []Finding {
	all := sortedRefusals(r, true)
	if len(all) == 0 {
		return nil
	}
	f := Finding{Level: LevelNotice, Kind: KindTransactionsRefused, Text: "Transactions or scripts were refused, which libraries often hide."}
	shown := f.listRefusals(all, r.At)
	var cures []string
	for _, s := range shown {
		cures = append(cures, s.Source.Cause.Explain().Cure)
		if s.Source.Cause == misfit.Splittable && r.Site.InChart() {
			cures = append(cures, "That is "+stepsAt(r.Site).poolSetting("split_transactions")+".")
		}
	}
	for _, s := range shown {
		cures = append(cures, keepTogether(r, s.Source))
	}
	for _, cure := range distinct(cures) {
		f.todo = join(f.todo, say(cure))
	}
	f.todo = join(f.todo, say("The log names a client."), see(page("docs/applications.md#keep-keys-together")))
	return []Finding{f}
}

// keepTogether returns the cure for applications that cannot give their keys hash tags, or "".
func keepTogether(r *Reading, source misfit.Refusal) string {
	i := slices.IndexFunc(r.Pools, func(p api.PoolState) bool { return p.Name == source.Pool })
	switch {
	case i < 0 || !slices.Contains([]misfit.Cause{misfit.Splittable, misfit.Apart, misfit.UndeclaredKey}, source.Cause):
		return ""
	case r.Pools[i].Setup == api.SetupCache:
		return "If these are the keys of a job queue, such as Celery or rq, leave it on another Redis instead."
	case r.Pools[i].Cluster != nil:
		return ""
	}
	return "Job queues, such as Celery or rq, need all their keys on one node instead: let " + stepsAt(r.Site).poolSetting("spread") + " name only other keys."
}

func describeRefusals(s refusals, now time.Time) string {
	subject, reason := strings.ToUpper(s.Example.Command), s.Source.Cause.Explain().Reason
	if s.Source.Pattern != "" {
		subject += " on " + s.Source.Pattern
	}
	if s.Example.Script != "" {
		subject += " of script " + s.Example.Script
	}
	if s.Source.Pool != "" {
		subject += " in pool " + s.Source.Pool
	}
	if s.Example.Database != 0 {
		subject += " in database " + strconv.Itoa(s.Example.Database)
	}
	switch s.Source.Cause {
	case misfit.LongTTL, misfit.ShortTTL, misfit.Other: // the cure depends on the figures
		reason = cmp.Or(strings.TrimPrefix(s.Example.Error, "ERR "), reason)
	}
	times := "once,"
	if s.Count > 1 {
		times = fmt.Sprintf("%d times, last", s.Count)
	}
	return fmt.Sprintf("%s (%s %v ago): %s.", subject, times, max(time.Second, now.Sub(s.Last).Round(time.Second)), reason)
}

// cureRefusals returns the action. showsKeys says whether the reader may see the names of keys.
func cureRefusals(r *Reading, list []refusals, showsKeys bool) (todo action) {
	var changesTerms bool
	for i, s := range list {
		e := s.Source.Cause.Explain()
		changesTerms = changesTerms || e.ChangesTerms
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
	logHint := say("The log names a key's pattern and a client.")
	if changesTerms {
		return join(todo, changePatterns(r), logHint)
	}
	return join(todo, logHint, see(page(refusalsPage)))
}

// changePatterns returns how a quorum gets other patterns or TTLs, and what that costs.
func changePatterns(r *Reading) action {
	return join(patternSteps(r), say("The keys concerned are refused for a while during the change."))
}

// sidecarPatternsPage has the recipe for new patterns without a file.
const sidecarPatternsPage = "docs/locks.md#change-the-patterns-or-the-longest-ttl"

func patternSteps(r *Reading) action {
	name := "QUORUM"
	if len(r.Quorums) == 1 {
		name = r.Quorums[0].Name
	}
	switch {
	case r.Site.InChart():
		return page("docs/kubernetes.md#change-the-patterns").between("The patterns are in the values `quorum.locks` and `quorum.counters`: see ", ".")
	case r.HasServerCLI:
		return page("docs/machines.md#add-locks-or-counters").between("Change the patterns in the generated folder, and run `apply.sh`: see ", ".")
	case r.FromFlags:
		return page(sidecarPatternsPage).between("To change patterns or their TTLs, first save `ringmain config > old.yaml`. "+
			"Then run `ringmain quorum change "+name+" --from old.yaml` with the new settings, and restart the proxies: see ", ".")
	}
	return page("docs/quorums.md#change-servers-or-settings").between("To change patterns or their TTLs, run `ringmain quorum change "+name+
		" --from old.yaml --config new.yaml`, and then reload the proxies: see ", ".")
}

// diagnoseCachedLocks suggests patterns for the locks that caches have refused, or that they keep.
func diagnoseCachedLocks(r *Reading) (list []Finding) {
	for _, p := range r.Pools {
		own := slices.DeleteFunc(slices.Clone(r.Misfits.Cached), func(s cachedLocks) bool { return s.Source.Pool != p.Name })
		if len(own) == 0 {
			continue
		}
		rest := join(listDatabases(r, own), acceptLoss(r), changePatterns(r))
		if len(r.Quorums) == 0 {
			rest = join(page("docs/sidecar.md").between("That needs a quorum: see ", "."), acceptLoss(r))
		}
		f := Finding{Level: LevelNotice, Kind: KindLocksInCache, Pool: p.Name, PrefixesHidden: true,
			Text:     "Clients take locks in pool " + p.Name + ", a cache that can forget them: no pattern puts them on a quorum.",
			todo:     join(say("Add a pattern to "+patternSetting(r, "locks")+": "+r.Site.Command("status --prefixes")+" suggests one."), rest),
			withKeys: join(suggestPatterns(r, own), rest)}
		if slices.ContainsFunc(own, func(s cachedLocks) bool { return s.Source.IsRefused }) {
			f.Text = "Pool " + p.Name + " has refused locks, because a cache can forget them: no pattern puts them on a quorum."
		}
		if slices.ContainsFunc(own, func(s cachedLocks) bool { return s.Source.IsRefused && persists(s, r.At) }) {
			f.Level = LevelWarning
		}
		list = append(list, f)
	}
	return list
}

// diagnoseCachedQueues reports the job queues and lists of tags that caches have refused.
func diagnoseCachedQueues(r *Reading) (list []Finding) {
	for _, p := range r.Pools {
		var commands, kinds, patterns []string
		level := LevelNotice
		for _, s := range r.Misfits.Queues {
			if s.Source.Pool != p.Name {
				continue
			}
			kind := "a job queue"
			if s.Source.IsTags {
				kind = "a list of tags"
			}
			if persists(s, r.At) {
				level = LevelWarning
			}
			commands, kinds, patterns = append(commands, strings.ToUpper(s.Source.Command)), append(kinds, kind), append(patterns, s.Example)
		}
		if len(commands) == 0 {
			continue
		}
		cure := join(say("Leave these keys on another Redis, or give them a durable pool."), acceptLoss(r), see(page("docs/caches.md#what-a-cache-refuses")))
		list = append(list, Finding{Level: level, Kind: KindQueueInCache, Pool: p.Name, PrefixesHidden: true,
			Text: "Pool " + p.Name + " has refused " + wording.Enumerate(distinct(kinds)) + " (" + strings.Join(distinct(commands), ", ") +
				"), because a cache can forget any key.",
			todo:     join(say(r.Site.Command("status --prefixes")+" names a pattern."), cure),
			withKeys: join(say("The keys match "+enumerateSome(patterns)+"."), cure)})
	}
	return list
}

// diagnosePatternMistakes reports the patterns that cannot be meant. The log only has their warnings at the start.
func diagnosePatternMistakes(r *Reading) []Finding {
	var todo action
	for _, s := range []struct {
		name     string
		mistakes []string
	}{{"locks", r.Misfits.Patterns.Locks}, {"counters", r.Misfits.Patterns.Counters}} {
		for _, mistake := range s.mistakes[:min(len(s.mistakes), shownPatterns)] {
			todo = join(todo, say("In "+patternSetting(r, s.name)+", "+mistake+"."))
		}
	}
	if todo.text == "" {
		return nil
	}
	return []Finding{{Level: LevelNotice, Kind: KindPatternMistake, todo: join(todo, changePatterns(r)),
		Text: "A pattern of locks or counters probably matches none of the keys that are meant, so these are ordinary keys."}}
}

// patternSetting names the setting with the patterns of "locks" or "counters".
func patternSetting(r *Reading, name string) string {
	switch {
	case r.Site.InChart():
		return "`quorum." + name + "`"
	case r.FromFlags:
		return "`--" + name + "` or `RINGMAIN_" + strings.ToUpper(name) + "`"
	case r.HasServerCLI:
		return "`--" + name + "`"
	}
	return "`" + name + "`"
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
	step := "Add " + enumerateSome(globs) + " to " + patternSetting(r, "locks")
	if usesFlags(r) { // the value replaces the present patterns
		step = "Set `--locks` or `RINGMAIN_LOCKS` to `'" + strings.Join(distinct(slices.Concat(r.FlagLocks, globs)), ",") + "'`"
	}
	todo := say(step + ", unless that catches cached values.")
	if renaming != "" && !slices.ContainsFunc(globs, func(glob string) bool { return !slices.Contains(r.FlagLocks, glob) }) {
		todo = action{} // it would change nothing
	}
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

// acceptLoss returns how to end a finding without moving its keys out of the cache.
func acceptLoss(r *Reading) action {
	setting := "`may_forget`"
	if r.Site.InChart() {
		setting = "`mayForget`"
	}
	return say("If losing them does no harm, add their pattern to " + setting + " instead.")
}
