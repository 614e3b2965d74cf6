package findings

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/api"
	"ringmain/internal/consensus/misfit"
	"ringmain/internal/consensus/voting"
	"ringmain/internal/state"
	"ringmain/internal/state/advice"
)

// asSidecar makes the reading that of a proxy without a file. The Pod says whether it is a member.
func asSidecar(pod, setup string) func(*Reading) {
	return all(inChart(pod, "existing"), func(r *Reading) { r.Site, r.FromFlags, r.Pools[0].Setup = advice.Site{}, true, setup })
}

// settingFinder returns a function that finds a setting of the schema in a text. One that is an ordinary word needs backticks or a path.
func settingFinder(t *testing.T) func(text string) string {
	schema, err := os.ReadFile("../../config/schema.json")
	if err != nil {
		t.Fatal(err)
	}
	isSetting := map[string]bool{}
	for _, found := range regexp.MustCompile(`"([a-z_]+)": ?\{`).FindAllSubmatch(schema, -1) {
		isSetting[string(found[1])] = true
	}
	if !isSetting["max_ttl"] {
		t.Fatal("the schema has another layout")
	}
	candidate := regexp.MustCompile("([a-z]+_[a-z_]+)|`([a-z]+)[`:]|[ `]([a-z]+)[.\\[][a-z0-9]")
	return func(text string) string {
		for _, m := range candidate.FindAllStringSubmatch(text, -1) {
			if name := m[1] + m[2] + m[3]; isSetting[name] {
				return name
			}
		}
		return ""
	}
}

func TestSidecarIsToldOfNoFileOrSettingWithoutTheWayToIt(t *testing.T) {
	t.Parallel()
	settingIn, file := settingFinder(t), regexp.MustCompile(`(?i)\bfiles?\b|\.yaml`)
	// These are the files of servers and backups, and those that a sidecar does have.
	otherFiles := regexp.MustCompile(`append-only file|its configuration file|(keep|in|from) (its|their) files?|server's files|node's file|FILE|` +
		`the same files and --yes|Replace its file|Correct the files|has no file|[Ww]ithout a file|cut that file|(config >|--from) old\.yaml`)
	// Even `ringmain config` does not lead to these. Without a file, a reload only retries or confirms a change.
	notThere := regexp.MustCompile(`apply\.sh|password files?|ringmain reload`)
	retries := regexp.MustCompile("try again, run ringmain reload|reload` tries again|reload --force")
	edits := editsOf(troublesOfKinds(), troublesOfConditions(), variantsOfKinds(), variantsOfConditions(), variantsOfMisfits())
	for cause := misfit.None + 1; cause < misfit.Causes; cause++ {
		edits = append(edits, refused(cause, misfit.Example{Command: "get"}, 1, 0, 0))
	}
	seen := map[string]bool{}
	for _, setUp := range []func(*Reading){asSidecar("ringmain-1", api.SetupCache), asSidecar("web-x", api.SetupCache), asSidecar("ringmain-1", api.SetupDurable)} {
		for _, trouble := range edits {
			for _, f := range Diagnose(readingAt(0), readingAt(10, setUp, trouble)) {
				variants := []Finding{f}
				if f.PrefixesHidden {
					variants = append(variants, revealed(f)...)
				}
				for _, f := range variants {
					text := f.Text + " " + f.Action
					if seen[text] {
						continue
					}
					seen[text] = true
					wrong := notThere.FindString(retries.ReplaceAllString(text, ""))
					if !strings.Contains(text, "`ringmain config`") {
						wrong += settingIn(text) + file.FindString(otherFiles.ReplaceAllString(text, ""))
					}
					if strings.Count(text, "Without a file") > 1 {
						wrong += "a second note"
					}
					if wrong != "" {
						t.Errorf("%s: %q in %s", f.Kind, wrong, text)
					}
				}
			}
		}
	}
}

func TestSidecarIsToldTheVariableOfACure(t *testing.T) {
	cures := map[string]func(*Reading){"RINGMAIN_ACCEPT": inPool(func(p *api.PoolState) { p.MisplacedScripts = []string{"abc"} })}
	for variable, cause := range map[string]misfit.Cause{"RINGMAIN_MAX_TTL": misfit.LongTTL, "RINGMAIN_DEFAULT_TTL": misfit.NoTTL,
		"RINGMAIN_ALLOW_DEL": misfit.Delete, "RINGMAIN_DATABASES": misfit.Database, "RINGMAIN_SPLIT_TRANSACTIONS": misfit.Splittable} {
		cures[variable] = refused(cause, misfit.Example{Command: "get"}, 1, 0, 0)
	}
	for variable, trouble := range cures {
		if f := Diagnose(readingAt(0), readingAt(10, asSidecar("web-x", api.SetupCache), trouble))[0]; !strings.Contains(f.Action, "`"+variable+"`") {
			t.Errorf("%s is not in %s", variable, f.Action)
		}
		if f := Diagnose(readingAt(0), readingAt(10, trouble))[0]; strings.Contains(f.Action, "RINGMAIN_") {
			t.Errorf("a proxy with a file is told: %s", f.Action)
		}
	}
}

func TestKeysAddressesAndServerSettingsGetNoNote(t *testing.T) {
	for _, text := range []string{"Node redis_a:6379 does not answer.", "They use `\"app_queues:default\"`.", "Raise `maxmemory`.",
		"The fleet has lost its store: it cannot react if a server fails.",
		"Give it an append-only file (`CONFIG SET appendonly yes`, also in its configuration file)."} {
		if note := withoutFile(text, advice.NoSteps); note != "" {
			t.Errorf("%s gets the note %q", text, note)
		}
	}
}

func TestNoteNamesTheVariableOfEachSetting(t *testing.T) {
	note := withoutFile("Raise `max_ttl` of locks[1], or set `default_ttl` or `allow_del`.", advice.NoSteps)
	if got := strings.Count(note, "RINGMAIN_"); got != 4 {
		t.Errorf("%d variables are in %q", got, note)
	}
}

func TestNoteFollowsTheStepsWhateverTheWords(t *testing.T) {
	const words = "Edit the file, and list them in nodes, or run ringmain config."
	for steps, want := range map[advice.Steps]string{
		advice.NoSteps: "^$", advice.NamesFile: "^For a setting", advice.NamesDatabases: "RINGMAIN_DATABASES`. For a setting",
		advice.NamesNodes | advice.ShowsConfigCommand: "RINGMAIN_NODES`.$",
	} {
		if note := withoutFile(words, steps); !regexp.MustCompile(want).MatchString(note) {
			t.Errorf("the steps %b get the note %q", steps, note)
		}
	}
}

func TestAdviceFitsASidecar(t *testing.T) {
	inQuorum := func(edit func(*Quorum)) func(*Reading) {
		return all(withQuorum("votes", "votes", "votes"), func(r *Reading) { edit(&r.Quorums[0]) })
	}
	deployedFirst := inQuorum(func(q *Quorum) { q.Difference = voting.OtherPatterns })
	emptied := inQuorum(func(q *Quorum) {
		q.Voting, q.Initialised = 1, true
		for i := range 2 {
			q.Servers[i].State, q.Servers[i].Cause = voting.StateBarred, voting.NoIdentity
		}
	})
	oneSurvivor := inPool(func(p *api.PoolState) {
		p.View.PermitSeconds = 0
		for i, code := range []state.Code{state.NoPermit, state.NoAnswer, state.NoAnswer} {
			p.Servers[i].State, p.Servers[i].Condition = "down", state.Condition{Code: code}
		}
	})
	for _, c := range []struct {
		trouble     func(*Reading)
		kind        Kind
		says, omits string
	}{
		{deployedFirst, KindQuorumSettings, "`ringmain quorum change`: see " + sidecarPatternsPage, "the others"},
		{all(deployedFirst, otherPatterns()), KindPatternsUnshared, "lasts while the quorum has other patterns", "seconds"},
		{all(deployedFirst, func(r *Reading) { r.Commands, r.Errors = r.Commands+100, r.Errors+1e6 }), KindErrors, "the clients log", "CROSSSLOT"},
		{otherPasswords(true), KindPasswordsDiffer, "password in `RINGMAIN_NODES`", "file"},
		{inState(1, "rerouted", "is dead"), KindRerouted, "in its place in `RINGMAIN_NODES`", newAddress},
		{oneSurvivor, KindDown, "Nodes ", "All 3"},
		{emptied, KindQuorumLost, "docs/locks.md#back-up-the-counters", "quorum init"},
	} {
		list := Diagnose(readingAt(0), readingAt(10, asSidecar("ringmain-1", api.SetupCache), c.trouble))
		f := list[max(0, slices.IndexFunc(list, func(f Finding) bool { return f.Kind == c.kind }))]
		if text := f.Text + " " + f.Action; !strings.Contains(text, c.says) || strings.Contains(text, c.omits) {
			t.Errorf("%s: %s", c.kind, text)
		}
	}
}
