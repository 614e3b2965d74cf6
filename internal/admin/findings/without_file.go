package findings

import (
	"regexp"
	"strings"
)

// This file has the note for a proxy that is configured by flags or variables. Unlike those in steps.go, it explains words, and many of
// these arrive from other proxies or from a stored condition. So it goes by the finished text.

// settingVariables has the settings that have a variable, with the words by which findings name them.
var settingVariables = []struct {
	words             *regexp.Regexp
	setting, variable string
}{
	{regexp.MustCompile("`nodes`|\\b(in|same|the) nodes(,| in)"), "nodes", "RINGMAIN_NODES"},
	{regexp.MustCompile("`quorums`"), "quorums", "RINGMAIN_QUORUM"},
	{regexp.MustCompile("`locks`|\\blocks\\["), "locks", "RINGMAIN_LOCKS"},
	{regexp.MustCompile("`counters`|\\bcounters\\["), "counters", "RINGMAIN_COUNTERS"},
	{regexp.MustCompile("`databases`|\\bdatabases in\\b"), "databases", "RINGMAIN_DATABASES"},
	{regexp.MustCompile(`\bmax_ttl\b`), "max_ttl", "RINGMAIN_MAX_TTL"},
	{regexp.MustCompile(`\bdefault_ttl\b`), "default_ttl", "RINGMAIN_DEFAULT_TTL"},
	{regexp.MustCompile(`\ballow_del\b`), "allow_del", "RINGMAIN_ALLOW_DEL"},
	{regexp.MustCompile(`\bstrict_keys\b`), "strict_keys", "RINGMAIN_STRICT_KEYS"},
	{regexp.MustCompile(`\bsplit_transactions\b`), "split_transactions", "RINGMAIN_SPLIT_TRANSACTIONS"},
	{regexp.MustCompile(`\btimeouts\.reroute\b`), "timeouts.reroute", "RINGMAIN_REROUTE_TIMEOUT"},
	{regexp.MustCompile(`\btopology\.raft\.data\b`), "topology.raft.data", "RINGMAIN_DATA"},
}

var (
	// anySetting matches a name with an underscore, a path, or a word in backticks, perhaps with its value.
	anySetting = regexp.MustCompile(`\b[a-z]+(_[a-z]+)+\b|\b(admin|limits|listeners|moves|pools|quorums|timeouts|tls|topology|users)[.\[][a-z0-9]|` +
		"`[a-z]+(: [a-z]+)?`|\\b(managed|discovery): [a-z]|\\bstore: (file|raft|etcd|quorum|follow)\\b")
	// configFile matches the words for the configuration of a proxy, but not those for the files of a server.
	configFile = regexp.MustCompile(`\b(this|same|earlier|present|password|members') files?\b|\bEdit (its|the|their) files?\b|\bfiles of all\b|` +
		`\b(with|in|to) the file\b|\bwith their file\b`)
	// noSetting matches what only looks like a setting: keys, addresses, and the names of Redis, Linux and the findings.
	noSetting = regexp.MustCompile("\"[^\"]*\"|`'[^`]*'`|[\\w.-]+:\\d+|`max(memory|clients)`|nr_throttled|dismiss \\w+|ssl_\\w+")
)

// withoutFile returns the note for a finding with this text, or "" if it names neither a setting nor the file.
func withoutFile(text string) string {
	text = noSetting.ReplaceAllString(text, " ")
	var equivalents []string
	for _, s := range settingVariables {
		if s.words.MatchString(text) {
			equivalents = append(equivalents, "`"+s.setting+"` is `"+s.variable+"`")
		}
	}
	var note action
	if len(equivalents) > 0 {
		note = say("Without a file, " + strings.Join(equivalents, " and ") + ".")
	}
	if (note.text != "" || anySetting.MatchString(text) || configFile.MatchString(text)) && !strings.Contains(text, "`ringmain config`") {
		note = join(note, say("For a setting that has no variable, save this proxy's configuration with `ringmain config`, and start it with that file."))
	}
	return note.text
}
