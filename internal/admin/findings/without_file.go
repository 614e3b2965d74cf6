package findings

import (
	"regexp"
	"slices"
	"strings"

	"ringmain/internal/state/advice"
)

// This file has the note for a proxy that is configured by flags or variables. It explains the names of settings, which are the same in
// any wording and any release, so it looks them up in the finished text. All else is declared as advice.Steps.

// settingVariables has the settings that have a variable. One that is an ordinary word needs backticks, an index or its step.
var settingVariables = []struct {
	setting, variable string
	step              advice.Steps
}{
	{"nodes", "RINGMAIN_NODES", advice.NamesNodes},
	{"quorums", "RINGMAIN_QUORUM", advice.NoSteps},
	{"locks", "RINGMAIN_LOCKS", advice.NoSteps},
	{"counters", "RINGMAIN_COUNTERS", advice.NoSteps},
	{"databases", "RINGMAIN_DATABASES", advice.NamesDatabases},
	{"max_ttl", "RINGMAIN_MAX_TTL", advice.NoSteps},
	{"default_ttl", "RINGMAIN_DEFAULT_TTL", advice.NoSteps},
	{"allow_del", "RINGMAIN_ALLOW_DEL", advice.NoSteps},
	{"accept", "RINGMAIN_ACCEPT", advice.NoSteps},
	{"may_forget", "RINGMAIN_MAY_FORGET", advice.NoSteps},
	{"strict_keys", "RINGMAIN_STRICT_KEYS", advice.NoSteps},
	{"split_transactions", "RINGMAIN_SPLIT_TRANSACTIONS", advice.NoSteps},
	{"timeouts.reroute", "RINGMAIN_REROUTE_TIMEOUT", advice.NoSteps},
	{"topology.raft.data", "RINGMAIN_DATA", advice.NoSteps},
}

var (
	// anySetting matches a name with an underscore, a path, or a word in backticks, perhaps with its value.
	anySetting = regexp.MustCompile(`\b[a-z]+(_[a-z]+)+\b|\b(admin|limits|listeners|moves|pools|quorums|timeouts|tls|topology|users)[.\[][a-z0-9]|` +
		"`[a-z]+(: [a-z]+)?`|\\b(managed|discovery): [a-z]|\\bstore: (file|raft|etcd|quorum|follow)\\b")
	// settingName matches a word in backticks, a list of patterns with its index, or a name with underscores or dots.
	settingName = regexp.MustCompile("`[a-z]+`|\\b(locks|counters)\\[|\\b[a-z]+(_[a-z]+)+\\b|\\b[a-z]+(\\.[a-z]+)+\\b")
	// noSetting matches what only looks like a setting: keys, addresses, acceptances, and the names of Redis, Linux and the findings.
	noSetting = regexp.MustCompile("\"[^\"]*\"|`'[^`]*'`|[\\w.-]+:\\d+|`max(memory|clients)`|nr_throttled|dismiss \\w+|ssl_\\w+|RINGMAIN_ACCEPT=[^)]*\\)")
)

// withoutFile returns the note for a finding with this text and these steps, or "" if it names neither a setting nor the file.
func withoutFile(text string, steps advice.Steps) string {
	text = noSetting.ReplaceAllString(text, " ")
	names := settingName.FindAllString(text, -1)
	var equivalents []string
	for _, s := range settingVariables {
		if steps&s.step != 0 || slices.ContainsFunc(names, func(name string) bool { return strings.Trim(name, "`[") == s.setting }) {
			equivalents = append(equivalents, "`"+s.setting+"` is `"+s.variable+"`")
		}
	}
	var note action
	if len(equivalents) > 0 {
		note = say("Without a file, " + strings.Join(equivalents, " and ") + ".")
	}
	if (note.text != "" || anySetting.MatchString(text) || steps&advice.NamesFile != 0) && steps&advice.ShowsConfigCommand == 0 {
		note = join(note, say("For a setting that has no variable, save this proxy's configuration with `ringmain config`, and start it with that file."))
	}
	return note.text
}
