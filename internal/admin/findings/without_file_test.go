package findings

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ringmain/internal/admin/api"
	"ringmain/internal/pools/advice"
	"ringmain/internal/quorums/misfit"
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
	edits := slices.Concat(troubles(), variantsOfKinds(), variantsOfConditions(), variantsOfMisfits())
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
					if seen[text] || strings.Contains(text, "`ringmain config`") {
						continue
					}
					seen[text] = true
					if wrong := settingIn(text) + file.FindString(otherFiles.ReplaceAllString(text, "")); wrong != "" {
						t.Errorf("%s: %q in %s", f.Kind, wrong, text)
					}
				}
			}
		}
	}
}

func TestSidecarIsToldTheVariableOfACure(t *testing.T) {
	cures := map[string]func(*Reading){"RINGMAIN_STRICT_KEYS": inPool(func(p *api.PoolState) { p.MisplacedScripts = []string{"abc"} })}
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
		if note := withoutFile(text); note != "" {
			t.Errorf("%s gets the note %q", text, note)
		}
	}
}

func TestNoteNamesTheVariableOfEachSetting(t *testing.T) {
	note := withoutFile("Raise `max_ttl` of locks[1], or set `default_ttl` or `allow_del`.")
	if got := strings.Count(note, "RINGMAIN_"); got != 4 {
		t.Errorf("%d variables are in %q", got, note)
	}
}
